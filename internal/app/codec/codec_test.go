package codec

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	commonpb "go.temporal.io/api/common/v1"
	"go.temporal.io/sdk/converter"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

var (
	oldKey = bytes.Repeat([]byte{0xa5}, keyBytes)
	newKey = bytes.Repeat([]byte{0x5a}, keyBytes)
)

func keysOf(t *testing.T, keys ...[]byte) *Keys {
	t.Helper()
	k, err := New(keys...)
	require.NoError(t, err)
	return k
}

func payloadOf(t *testing.T, v any) *commonpb.Payload {
	t.Helper()
	p, err := converter.GetDefaultDataConverter().ToPayload(v)
	require.NoError(t, err)
	return p
}

// TestChangeOfKey follows a key from its first day to the day when nobody has it any more.
func TestChangeOfKey(t *testing.T) {
	plain := []*commonpb.Payload{payloadOf(t, "a secret"), payloadOf(t, nil)}
	before := keysOf(t, oldKey)
	secret, err := before.Encode(plain)
	require.NoError(t, err)
	again, err := before.Encode(plain)
	require.NoError(t, err)
	require.NotEqual(t, secret[0].GetData(), again[0].GetData(), "equal payloads must not look equal")
	require.NotContains(t, string(secret[0].GetData()), "secret")
	require.Equal(t, "binary/encrypted", string(secret[0].GetMetadata()["encoding"]))

	for _, k := range []*Keys{before, keysOf(t, newKey, oldKey)} {
		open, err := k.Decode([]*commonpb.Payload{secret[0], plain[0], secret[1]})
		require.NoError(t, err)
		require.True(t, proto.Equal(plain[0], open[0]) && proto.Equal(plain[0], open[1]) && proto.Equal(plain[1], open[2]))
	}
	id := string(secret[0].GetMetadata()["encryption-key-id"])
	for text, k := range map[string]*Keys{"a key that is not in PARETOPRESS_KEY": keysOf(t, newKey), "neither PARETOPRESS_KEY": {}} {
		_, err = k.Decode(secret)
		require.ErrorIs(t, err, ErrNoKey)
		require.ErrorContains(t, err, text)
		require.ErrorContains(t, err, id)
	}
	secret[0].Data[20]++
	_, err = before.Decode(secret)
	require.ErrorContains(t, err, "damaged")
	_, err = before.Decode([]*commonpb.Payload{{Metadata: secret[0].GetMetadata()}})
	require.ErrorContains(t, err, "damaged")
}

func TestWithoutKey(t *testing.T) {
	plain := []*commonpb.Payload{payloadOf(t, "text")}
	k := &Keys{}
	out, err := k.Encode(plain)
	require.NoError(t, err)
	require.Equal(t, plain, out)
	out, err = k.Decode(plain)
	require.NoError(t, err)
	require.Equal(t, plain, out)
}

// TestFits checks what processes must have of each other's keys.
func TestFits(t *testing.T) {
	none, old, recent := &Keys{}, keysOf(t, oldKey), keysOf(t, newKey)
	both, turned := keysOf(t, newKey, oldKey), keysOf(t, oldKey, newKey)
	for _, pair := range [][2]*Keys{{none, none}, {old, old}, {both, both}, {both, turned}, {old, turned}} {
		require.NoError(t, pair[0].Fits(pair[1].IDs()))
		require.NoError(t, pair[1].Fits(pair[0].IDs()))
	}
	for _, pair := range [][2]*Keys{{none, old}, {old, recent}, {old, both}} {
		require.Error(t, pair[0].Fits(pair[1].IDs()))
		require.Error(t, pair[1].Fits(pair[0].IDs()))
	}
	require.NoError(t, old.Fits(""), "a server that says nothing")
}

func TestFromEnvironment(t *testing.T) {
	file := filepath.Join(t.TempDir(), "keys")
	require.NoError(t, os.WriteFile(file, []byte("# since March\n"+hex.EncodeToString(newKey)+"\n\n"+hex.EncodeToString(oldKey)+" # before\n"), 0o600))
	empty := filepath.Join(t.TempDir(), "empty")
	require.NoError(t, os.WriteFile(empty, []byte("# none yet\n"), 0o600))
	both, one := keysOf(t, newKey, oldKey), keysOf(t, newKey)
	for _, tt := range []struct {
		key, file string
		want      *Keys
		err       string
	}{
		{want: &Keys{}},
		{key: hex.EncodeToString(newKey), want: one},
		{key: strings.ToUpper(hex.EncodeToString(newKey)), want: one},
		{key: base64.StdEncoding.EncodeToString(newKey) + "\n", want: one},
		{key: base64.RawURLEncoding.EncodeToString(newKey), want: one},
		{key: hex.EncodeToString(newKey) + "," + base64.StdEncoding.EncodeToString(oldKey), want: both},
		{file: file, want: both},
		{file: empty, err: "there is no key"},
		{file: file + "2", err: "PARETOPRESS_KEY_FILE"},
		{key: "x", file: file, err: "both set"},
		{key: hex.EncodeToString(newKey) + " correct-horse-battery", err: "PARETOPRESS_KEY: key 2 is not 32 bytes"},
		{key: hex.EncodeToString(newKey[1:]), err: "key 1 is not 32 bytes"},
	} {
		k, err := FromEnvironment(func(name string) string { return map[string]string{Variable: tt.key, FileVariable: tt.file}[name] })
		if tt.err != "" {
			require.ErrorContains(t, err, tt.err)
			require.NotContains(t, err.Error(), "horse")
			continue
		}
		require.NoError(t, err)
		require.Equal(t, tt.want.first, k.first)
		require.Len(t, k.all, len(tt.want.all))
	}
}

// TestHandler asks as the Temporal UI does.
func TestHandler(t *testing.T) {
	const ui = "http://127.0.0.1:8233"
	k := keysOf(t, newKey)
	secret, err := k.Encode([]*commonpb.Payload{payloadOf(t, "shown")})
	require.NoError(t, err)
	other, err := keysOf(t, oldKey).Encode([]*commonpb.Payload{payloadOf(t, "not shown")})
	require.NoError(t, err)
	body, err := protojson.Marshal(&commonpb.Payloads{Payloads: append(secret, other...)})
	require.NoError(t, err)
	ask := func(method, origin string) *httptest.ResponseRecorder {
		r := httptest.NewRequestWithContext(t.Context(), method, "/decode?preserveStorageRefs=true", bytes.NewReader(body))
		if origin != "" {
			r.Header.Set("Origin", origin)
		}
		w := httptest.NewRecorder()
		k.Handler(ui).ServeHTTP(w, r)
		return w
	}
	w := ask(http.MethodOptions, ui)
	require.Equal(t, http.StatusNoContent, w.Code)
	require.Equal(t, ui, w.Header().Get("Access-Control-Allow-Origin"))
	require.Contains(t, w.Header().Get("Access-Control-Allow-Headers"), "X-Namespace")

	for _, origin := range []string{ui, ""} { // a page, a program
		w = ask(http.MethodPost, origin)
		require.Equal(t, http.StatusOK, w.Code, w.Body)
		var got commonpb.Payloads
		require.NoError(t, protojson.Unmarshal(w.Body.Bytes(), &got))
		require.Equal(t, `"shown"`, string(got.GetPayloads()[0].GetData()))
		require.True(t, proto.Equal(other[0], got.GetPayloads()[1]), "what cannot be read stays as it is")
	}
	for _, method := range []string{http.MethodOptions, http.MethodPost} {
		w = ask(method, "http://elsewhere.example")
		require.Equal(t, http.StatusForbidden, w.Code)
		require.Empty(t, w.Header().Get("Access-Control-Allow-Origin"))
	}
}
