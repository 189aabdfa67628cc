package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/collection"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
)

// ListStale lists the collections that are behind their base: of the given folders, or of all that
// the data folder remembers. One that cannot be checked fails the command, after the others are
// listed.
func ListStale(ctx context.Context, rs *resolve.Resolver, folders []string) error {
	entries, err := collectionsIn(rs.Catalog, folders)
	if err != nil {
		return err
	}
	all, due, client := []collection.Status{}, 0, rs.Hub()
	var failed []error
	for _, e := range entries {
		status, err := collection.Check(ctx, client, e)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", e.Folder, err))
		}
		if all = append(all, status); status.Due() {
			due++
		}
	}
	if err := printStale(rs.Console, all); err != nil {
		return err
	}
	switch {
	case failed != nil || due > 0:
		return errors.Join(failed...)
	case len(all) == 0:
		return fmt.Errorf("%w: no collection is recorded in %s; name the directories of collections after --stale", ErrNothingNew, rs.Catalog.Data)
	}
	return fmt.Errorf("%w: no collection is behind its model (%d checked)", ErrNothingNew, len(all))
}

// collectionsIn returns the collections in the given folders or, without any, all that are known.
func collectionsIn(cat *catalog.Catalog, folders []string) (entries []collection.Entry, err error) {
	if len(folders) == 0 {
		return registry(cat).List()
	}
	for _, folder := range folders {
		if holdsMLX(folder) {
			return nil, fault.BadSetting("stale", "%s: %w", folder, errMLXFolder)
		}
		if _, err := collection.ReadManifest(folder); errors.Is(err, fs.ErrNotExist) {
			return nil, fault.BadSetting("stale", "%s has no %s: give directories that publish wrote", folder, collection.ManifestFile)
		}
		if folder, err = filepath.Abs(folder); err != nil {
			return nil, err
		}
		e, err := registry(cat).Entry(folder)
		if err != nil {
			return nil, err
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// printStale prints the collections that are due, each with the command that updates it; as JSON,
// all.
func printStale(con *ui.Console, all []collection.Status) error {
	if con.JSON {
		return con.PrintJSON(all)
	}
	for _, c := range all {
		switch c.State {
		case collection.Stale:
			con.Printf("%s  %s has moved from %.12s to %.12s\n", c.Folder, c.Base, c.Commit, c.Latest)
		case collection.Unfinished:
			con.Printf("%s  is unfinished\n", c.Folder)
		default:
			continue
		}
		con.Printf("  %s\n", cmp.Or(c.Command, "the publish command that made it updates it"))
	}
	return nil
}
