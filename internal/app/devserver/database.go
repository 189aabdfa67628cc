package devserver

import (
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"go.temporal.io/server/common/config"
	"go.temporal.io/server/common/persistence/sql/sqlplugin"
	sqliteplugin "go.temporal.io/server/common/persistence/sql/sqlplugin/sqlite"
	sqliteschema "go.temporal.io/server/schema/sqlite"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/workflows"
)

// databaseFile is the name of the database for this release of the Temporal server, which does not
// migrate SQLite files.
const databaseFile = "temporal-1.32.db"

// openDatabase creates the database and the namespace if they do not exist, and returns the
// database's configuration.
func openDatabase(o Options) (*config.SQL, error) {
	path := filepath.Join(o.DataDir, databaseFile)
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		if err := create(path); err != nil {
			return nil, fmt.Errorf("devserver: make %s: %w", path, err)
		}
	} else if err != nil {
		return nil, fmt.Errorf("devserver: %w", err)
	}
	// Write-ahead logging without a sync at every commit: a power cut may lose the last commits but
	// does not corrupt the database, and the results of activities are in the run folder.
	db := sqlite(path, map[string]string{"mode": "rw", "journal_mode": "wal", "synchronous": "normal"})
	err := addNamespace(db, o)
	if err == nil {
		return db, nil
	}
	if db = withoutLocks(path); addNamespace(db, o) == nil {
		return db, nil
	}
	return nil, fmt.Errorf("devserver: open %s on %v: %w", path, machine.MountOf(path), err)
}

// withoutLocks returns the configuration of a database on a disk that has no locks or no shared
// memory mappings. The lease keeps other processes out. See https://sqlite.org/wal.html#noshm.
func withoutLocks(path string) *config.SQL {
	vfs := "unix-none"
	if runtime.GOOS == "windows" {
		vfs = "win32-none"
	}
	return sqlite(path, map[string]string{
		"mode": "rw", "vfs": vfs, "synchronous": "normal",
		// Pragmas run in alphabetical order, and the locking mode must come first.
		"locking_mode": "exclusive", "main.journal_mode": "wal",
		// Temporal keeps a connection for each configuration until the process ends. A later server
		// must not reuse it, since it would miss what other processes wrote in between. SQLite
		// ignores this unknown pragma.
		"paretopress_start": "s" + rand.Text(),
	})
}

// create creates a database under a temporary name and renames it when it is complete, so that a
// process that dies meanwhile does not leave an incomplete database.
func create(path string) error {
	draft := path + ".new"
	for _, suffix := range []string{"", "-journal"} {
		if err := durable.Remove(draft + suffix); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	// Temporal never closes its own connections, and Windows does not rename an open file.
	db, err := sql.Open("sqlite", "file:"+escapeURI(draft)+"?mode=rwc&nolock=1&_pragma=synchronous=off")
	if err != nil {
		return err
	}
	if err := errors.Join(sqliteschema.SetupSchemaOnDB(schemaWriter{db: db}), db.Close()); err != nil {
		return err
	}
	f, err := os.OpenFile(draft, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return durable.Finish(f, path)
}

// schemaWriter has the one method of Temporal's interface that creating the schema calls.
type schemaWriter struct {
	sqlplugin.AdminDB
	db *sql.DB
}

func (w schemaWriter) Exec(statement string, args ...any) error {
	_, err := w.db.Exec(statement, args...)
	return err
}

// escapeURI escapes a path for SQLite's file URIs.
var escapeURI = strings.NewReplacer("%", "%25", "?", "%3f", "#", "%23").Replace

// sqlite returns the configuration of a database file; attributes are SQLite's mode and pragmas.
func sqlite(path string, attributes map[string]string) *config.SQL {
	return &config.SQL{PluginName: sqliteplugin.PluginName, DatabaseName: escapeURI(path), ConnectAttributes: attributes}
}

// addNamespace creates the namespace, with the search attributes of the workflows, unless it
// exists.
func addNamespace(db *config.SQL, o Options) error {
	ns, err := sqliteschema.NewNamespaceConfig(clusterName, o.Namespace, false, workflows.Attributes())
	if err != nil {
		return err
	}
	ns.Detail.Config.Retention = durationpb.New(o.Retention)
	return sqliteschema.CreateNamespaces(db, ns)
}
