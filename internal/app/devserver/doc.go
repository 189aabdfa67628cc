// Package devserver runs a Temporal server and its UI inside this process, on a SQLite file in a
// data directory, reachable from this machine only.
//
//	srv, err := devserver.Start(devserver.Options{DataDir: dir, Port: 7233, UIPort: 8233})
//	...
//	err = srv.Stop(ctx)
//
// One process at a time serves a data directory, and others look up its address there (see
// [lease]). The database belongs to one release of the Temporal server and is never migrated, so
// its name contains the release: an upgraded server creates a new one, and runs resume from their
// directories.
//
// The caller stops its workers and closes its clients before it stops the server. The package
// handles no signals. This is the only package of the module that imports the Temporal server,
// which takes minutes to compile.
package devserver
