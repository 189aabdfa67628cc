package jobs

import (
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// ImportNames returns the names of the job's imports, without the digests that they are pinned to.
func (j Run) ImportNames() (names []string) {
	for _, ref := range j.Imports {
		name, _, _ := strings.Cut(ref, "@")
		names = append(names, name)
	}
	return names
}

// PinImportsAs gives each import that the job names without a digest the one that it has in the
// job of a run that has begun.
func (j *Run) PinImportsAs(begun Run) {
	j.Imports = slices.Clone(j.Imports)
	for i, ref := range j.Imports {
		if at := slices.Index(begun.ImportNames(), ref); at >= 0 {
			j.Imports[i] = begun.Imports[at]
		}
	}
}

// validateImports checks Imports and ImportOnly.
func (j Run) validateImports() error {
	if len(j.Imports) == 0 {
		if j.ImportOnly {
			return fault.Setting("import-only", "this setting needs --import")
		}
		return nil
	}
	names := j.ImportNames()
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			return fault.Setting("import", "%s is given twice", name)
		}
	}
	usual := j
	usual.Types, usual.Bits = nil, nil
	usual.SetDefaults()
	switch {
	case !j.Quantizes():
		return fault.Setting("import", "imported levels, including sparse ones, can only be searched in --space %s or %s", SpaceQuant, SpaceJoint)
	case j.Deployable != "" && j.Deployable != DeployableGGUF:
		return fault.Setting("import", "imported levels cannot be written for %s; use --deployable gguf", j.Deployable)
	case j.Fold == FoldAuto || j.Rotate:
		return fault.Setting("import", "imported levels were made for the unmodified model, so they cannot be combined "+
			"with --fold %s or --rotate", FoldAuto)
	case j.Heal != "":
		return fault.Setting("import", "--heal would change the imported levels; leave out either --heal or --import")
	case j.ImportOnly && (!slices.Equal(j.Types, usual.Types) || !slices.Equal(j.Bits, usual.Bits)):
		return fault.Setting("import-only", "only imported levels are used, so leave out --types and --bits")
	}
	return nil
}
