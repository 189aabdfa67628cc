package collection

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// Stored collections name their recipe by this digest. With another, all would be made again.
func TestDigestOfAStoredRecipe(t *testing.T) {
	r := testRecipe
	r.Origin = export.Origin{BaseModel: "o/n", License: "other", LicenseName: "ours", LicenseLink: "LICENSE", Languages: []string{"en"}, Tags: []string{"chat"}}
	r.Split, r.Settings, r.Texts = 50e9, map[string]string{"text": "a.txt"}, "0123"
	require.Equal(t, "e43466d5421a272f", r.digest())
}

func TestAnotherLicenceKeepsTheFiles(t *testing.T) {
	folder, r := t.TempDir(), testRecipe
	r.Origin.License, r.Split = "mit", 20_000
	_, _, err := fill(folder, sourceFile(t), r, 0, "Q2_K")
	require.NoError(t, err)
	change := func(license string) (c *Collection, readme string) {
		t.Helper()
		c, err := Open(folder)
		require.NoError(t, err)
		c.SetCommit(strings.Repeat("b", 40))
		c.SetOrigin(export.Origin{License: license})
		require.Empty(t, c.Missing(nil, ""))
		_, err = c.Finish()
		require.NoError(t, err)
		require.True(t, c.HasImportance())
		return c, string(c.readme())
	}
	c, readme := change("gemma")
	require.Equal(t, []string{"Q2_K"}, c.Mislabelled())
	require.Contains(t, readme, "license: gemma\n")
	require.Contains(t, readme, "The metadata of Q2_K names an earlier license")
	c, _ = change("MIT License")
	require.Empty(t, c.Mislabelled())
	c, _ = change("mit")
	require.Nil(t, c.Files[0].Keys)

	c, readme = change("Our Terms")
	require.Contains(t, readme, "It is given as `Our Terms`")
	before := c.Files[0]
	require.NoError(t, c.Relabel(before, nil))
	require.Empty(t, c.Mislabelled())
	require.Equal(t, before.Types, c.Files[0].Types)
	_, err = c.Finish()
	require.NoError(t, err)
	checkFolder(t, folder)
	first := c.path(c.Files[0].Parts[0].Name)
	ck, err := model.OpenAny(first)
	require.NoError(t, err)
	require.Equal(t, "Our Terms", ck.Metadata().String("general.license"))
	require.NoError(t, ck.Close())

	data, err := os.ReadFile(first)
	require.NoError(t, err)
	data[len(data)-1]++
	require.NoError(t, os.WriteFile(first, data, 0o644))
	require.ErrorContains(t, c.Relabel(c.Files[0], nil), "is not the file that publish wrote")
}

func TestLicenceFiles(t *testing.T) {
	source := t.TempDir()
	require.NoError(t, os.CopyFS(source, os.DirFS(modeltest.Folder(t))))
	require.NoError(t, os.Mkdir(filepath.Join(source, "LICENSES"), 0o755))
	for _, name := range []string{"LICENSE", "LICENSE AGREEMENT.txt", "MODEL_LICENSE", "Notice.txt", "license.key", "LICENSES/a"} {
		require.NoError(t, os.WriteFile(filepath.Join(source, name), []byte("theirs"), 0o644))
	}
	ck, err := model.Open(source)
	require.NoError(t, err)
	defer func() { _ = ck.Close() }()
	folder := t.TempDir()
	_, _, err = fill(folder, sourceFile(t), testRecipe, 0, "Q2_K")
	require.NoError(t, err)
	c, err := Open(folder)
	require.NoError(t, err)
	extras := func() (names []string) {
		_, err := c.Finish()
		require.NoError(t, err)
		for _, e := range c.Extras {
			names = append(names, e.Name)
		}
		return names
	}
	require.NoError(t, c.AddGivenLicence("terms.txt", []byte("my own")))
	require.NoError(t, c.AddLicences(ck))
	require.Equal(t, []string{"LICENSE", "LICENSE-AGREEMENT.txt", "MODEL_LICENSE", "Notice.txt", "n-imatrix.gguf"}, extras())
	require.EqualValues(t, len("my own"), c.Extras[0].Bytes)

	c.SetOrigin(export.Origin{BaseModel: "o/n", License: "other", LicenseLink: "LICENSE"})
	require.Equal(t, []string{"LICENSE", "n-imatrix.gguf"}, extras(), "the base no longer has the others")
	require.Contains(t, string(c.readme()), "license_link: LICENSE\n")
	c.ForgetGiven()
	require.Equal(t, []string{"n-imatrix.gguf"}, extras())
	require.Contains(t, string(c.readme()), "license_link: https://huggingface.co/o/n/blob/main/LICENSE\n")
}

func TestGiven(t *testing.T) {
	source := export.Origin{License: "Apache 2.0", LicenseLink: "https://a.example"}
	own := Given{License: "other", LicenseName: "ours"}
	for want, g := range map[[3]string]Given{
		{"apache-2.0", "", "https://a.example"}: {License: "apache-2.0"},
		{"other", "ours", "https://b.example"}:  own.With(Given{LicenseLink: "https://b.example"}),
		{"mit", "", ""}:                         own.With(Given{License: "mit"}),
	} {
		o := g.Over(source)
		require.Equal(t, want, [3]string{o.License, o.LicenseName, o.LicenseLink})
	}
}
