package devserver

import (
	"database/sql"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// A connection that holds the database's lock stands for a disk that refuses locks: SQLite reports
// both in the same way.
func TestDatabaseOpensWithoutLocks(t *testing.T) {
	o := Options{DataDir: t.TempDir(), Namespace: DefaultNamespace, Retention: DefaultRetention}
	path := filepath.Join(o.DataDir, databaseFile)
	require.NoError(t, create(path))
	holder, err := sql.Open("sqlite", "file:"+escapeURI(path))
	require.NoError(t, err)
	defer func() { _ = holder.Close() }()
	_, err = holder.Exec("BEGIN EXCLUSIVE")
	require.NoError(t, err)

	_, err = openDatabase(o)
	require.NoError(t, err)
	require.FileExists(t, path+"-wal")
	require.NoFileExists(t, path+"-shm")
}
