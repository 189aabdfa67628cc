//go:build unix

package devserver_test

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/server/common/config"
	"go.temporal.io/server/common/log"
	"go.temporal.io/server/common/membership/static"
	"go.temporal.io/server/common/metrics"
	"go.temporal.io/server/common/persistence"
	"go.temporal.io/server/common/persistence/sql"
	"go.temporal.io/server/common/persistence/sql/sqlplugin"
	"go.temporal.io/server/common/persistence/sql/sqlplugin/postgresql"
	"go.temporal.io/server/common/primitives"
	"go.temporal.io/server/common/resolver"
	"go.temporal.io/server/schema"
	postgresschema "go.temporal.io/server/schema/postgresql/v12"
	"go.temporal.io/server/temporal"
	"google.golang.org/protobuf/types/known/durationpb"
)

var onCluster = flag.Bool("cluster", false, "run TestCluster, which takes a minute and needs PostgreSQL")

// TestCluster runs a job on a Temporal server that is not ours, on PostgreSQL and with its default
// settings, by a worker that shares nothing with the run but a store. The front must be that of the
// same job on the embedded server.
func TestCluster(t *testing.T) {
	if !*onCluster {
		t.Skip("make cluster runs it")
	}
	address := startCluster(t, startPostgres(t))
	const namespace = "compression"
	register(t, address, namespace)

	binary := filepath.Join(t.TempDir(), "paretopress")
	out, err := exec.Command("go", "build", "-o", binary, "../../../cmd/paretopress").CombinedOutput()
	require.NoError(t, err, string(out))
	want := runJob(t, binary, t.TempDir())

	cluster := []string{"--address", address, "--namespace", namespace, "--store", t.TempDir()}
	worker := program(binary, t.TempDir(), append([]string{"worker"}, cluster...)...)
	require.NoError(t, worker.Start())
	defer func() {
		require.NoError(t, worker.Process.Signal(os.Interrupt))
		_ = worker.Wait()
	}()
	require.Equal(t, want, runJob(t, binary, t.TempDir(), cluster...))
}

// TestClusterFaults lets as many things go wrong as PARETOPRESS_FAULTS says, to jobs on such a
// server.
func TestClusterFaults(t *testing.T) {
	if !*onCluster || os.Getenv("PARETOPRESS_FAULTS") == "" {
		t.Skip("make cluster-faults runs it")
	}
	address := startCluster(t, startPostgres(t))
	register(t, address, "default")
	faults := exec.Command("go", "test", "../../../cmd/paretopress", "-count=1", "-run", "TestFaults", "-timeout", "90m", "-v")
	faults.Env, faults.Stdout, faults.Stderr = append(os.Environ(), "PARETOPRESS_FAULTS_SERVER="+address), os.Stdout, os.Stderr
	require.NoError(t, faults.Run())
}

// program returns a process of the program with its own data folder.
func program(binary, data string, args ...string) *exec.Cmd {
	cmd := exec.Command(binary, args...)
	cmd.Env = append(os.Environ(), "PARETOPRESS_DATA="+data, "TEMPORAL_ADDRESS=", "TEMPORAL_PROFILE=", "TEMPORAL_CONFIG_FILE="+os.DevNull)
	cmd.Stderr = os.Stderr
	return cmd
}

// runJob runs a small job to its end and returns front.json.
func runJob(t *testing.T, binary, data string, flags ...string) string {
	t.Helper()
	began := time.Now()
	args := append([]string{"run", "--json", "--space", "sparsity", "--target", "sparsity=0.85", "--seq-len", "128", "--max-windows", "48",
		"--calibration-tokens", "2048", "--budget", "60000", "--seed", "7"}, flags...)
	out, err := program(binary, data, args...).Output()
	require.NoError(t, err)
	var r struct{ Front string }
	require.NoError(t, json.Unmarshal(out, &r))
	front, err := os.ReadFile(r.Front)
	require.NoError(t, err)
	t.Logf("%v took %v", flags, time.Since(began).Round(time.Millisecond))
	return string(front)
}

// freePort returns a port of this machine that nobody uses.
func freePort(t *testing.T) int {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, l.Close())
	return l.Addr().(*net.TCPAddr).Port
}

// startPostgres starts a PostgreSQL server of this test's own and returns its address. It is
// stopped when the test ends.
func startPostgres(t *testing.T) string {
	t.Helper()
	bin := postgresPrograms(t)
	dir, err := os.MkdirTemp("", "postgres") // only root can enter t.TempDir
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	var owner *syscall.Credential
	if os.Geteuid() == 0 { // as whom it refuses to run
		u, err := user.Lookup("postgres")
		require.NoError(t, err)
		uid, err := strconv.Atoi(u.Uid)
		require.NoError(t, err)
		gid, err := strconv.Atoi(u.Gid)
		require.NoError(t, err)
		require.NoError(t, os.Chown(dir, uid, gid))
		owner = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	}
	command := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(name, args...)
		cmd.Dir = dir
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: owner}
		return cmd
	}
	do := func(program string, args ...string) {
		out, err := command(filepath.Join(bin, program), args...).CombinedOutput()
		require.NoError(t, err, "%s: %s", program, out)
	}
	port := freePort(t)
	do("initdb", "-D", "data", "-U", "temporal", "--auth=trust", "--no-sync", "--encoding=UTF8", "--locale=C")
	do("pg_ctl", "-D", "data", "-l", "log", "-w", "-o", fmt.Sprintf("-p %d -c listen_addresses=127.0.0.1 -c unix_socket_directories= -c fsync=off", port), "start")
	// This process stops it when the test ends, even if that is killed.
	guard := command("sh", "-c", `cat; exec "$0" -D data -m immediate -w stop`, filepath.Join(bin, "pg_ctl"))
	end, err := guard.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, guard.Start())
	t.Cleanup(func() {
		require.NoError(t, end.Close())
		require.NoError(t, guard.Wait())
	})
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
}

// postgresPrograms returns the folder with PostgreSQL's programs, which Debian does not put on the
// path.
func postgresPrograms(t *testing.T) string {
	t.Helper()
	if path, err := exec.LookPath("initdb"); err == nil {
		path, err = filepath.EvalSymlinks(path)
		require.NoError(t, err)
		return filepath.Dir(path)
	}
	found, err := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	require.NoError(t, err)
	if len(found) == 0 {
		t.Skip("needs PostgreSQL: apt-get install postgresql")
	}
	return filepath.Dir(found[len(found)-1])
}

// startCluster starts a Temporal server with the settings of a new installation, each service on a
// port of its own, and returns its frontend's address.
func startCluster(t *testing.T, database string) string {
	t.Helper()
	setUp(t, database, "temporal", "temporal", postgresschema.Version)
	setUp(t, database, "temporal_visibility", "visibility", postgresschema.VisibilityVersion)
	ports := []any{database}
	hosts := map[primitives.ServiceName]static.Hosts{}
	for _, service := range temporal.DefaultServices {
		address := net.JoinHostPort("127.0.0.1", strconv.Itoa(freePort(t)))
		hosts[primitives.ServiceName(service)] = static.SingleLocalHost(address)
		_, port, err := net.SplitHostPort(address)
		require.NoError(t, err)
		ports = append(ports, port)
	}
	file := filepath.Join(t.TempDir(), "temporal.yaml")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, clusterConfig, ports...), 0o644))
	server, err := temporal.NewServer(temporal.WithServerConfigFilePath(file), temporal.ForServices(temporal.DefaultServices),
		temporal.WithStaticHosts(hosts), temporal.WithLogger(log.NewNoopLogger()))
	require.NoError(t, err)
	require.NoError(t, server.Start())
	t.Cleanup(func() { _ = server.Stop() })
	return "127.0.0.1:" + ports[1].(string)
}

// clusterConfig takes the address of PostgreSQL and, for every service, a port for calls and one by
// which the services find each other.
const clusterConfig = `
persistence:
  defaultStore: default
  visibilityStore: visibility
  numHistoryShards: 4
  datastores:
    default: {sql: &sql {pluginName: postgres12, databaseName: temporal, connectAddr: "%[1]s", connectProtocol: tcp, user: temporal, maxConns: 20, maxIdleConns: 20}}
    visibility: {sql: {<<: *sql, databaseName: temporal_visibility}}
global:
  membership: {maxJoinDuration: 30s, broadcastAddress: 127.0.0.1}
services:
  frontend: {rpc: {grpcPort: %[2]s, bindOnLocalHost: true}}
  history: {rpc: {grpcPort: %[3]s, bindOnLocalHost: true}}
  matching: {rpc: {grpcPort: %[4]s, bindOnLocalHost: true}}
  worker: {rpc: {grpcPort: %[5]s, bindOnLocalHost: true}}
clusterMetadata:
  failoverVersionIncrement: 10
  masterClusterName: active
  currentClusterName: active
  clusterInformation:
    active: {enabled: true, initialFailoverVersion: 1, rpcName: frontend, rpcAddress: "127.0.0.1:%[2]s"}
publicClient: {hostPort: "127.0.0.1:%[2]s"}
dcRedirectionPolicy: {policy: noop}
`

// register creates a namespace, as its administrator does, and waits until it can be used.
func register(t *testing.T, address, namespace string) {
	t.Helper()
	c, err := client.NewNamespaceClient(client.Options{HostPort: address, Logger: quiet})
	require.NoError(t, err)
	defer c.Close()
	require.EventuallyWithT(t, func(check *assert.CollectT) {
		_, err := c.Describe(context.Background(), namespace)
		if err != nil {
			err = c.Register(context.Background(), &workflowservice.RegisterNamespaceRequest{Namespace: namespace, WorkflowExecutionRetentionPeriod: durationpb.New(24 * time.Hour)})
		}
		require.NoError(check, err)
	}, time.Minute, 100*time.Millisecond)
}

// setUp creates a database with one of the schemas that the module ships, once PostgreSQL answers.
func setUp(t *testing.T, address, name, kind, version string) {
	t.Helper()
	connect := func(database string) sqlplugin.AdminDB {
		db, err := sql.NewSQLAdminDB(sqlplugin.DbKindUnknown, &config.SQL{PluginName: postgresql.PluginName, ConnectAddr: address, User: "temporal", DatabaseName: database},
			resolver.NewNoopResolver(), log.NewNoopLogger(), metrics.NoopMetricsHandler)
		require.NoError(t, err)
		return db
	}
	admin := connect("postgres")
	require.NoError(t, admin.CreateDatabase(name))
	require.NoError(t, admin.Close())
	db := connect(name)
	text, err := fs.ReadFile(schema.Assets(), "postgresql/v12/"+kind+"/schema.sql")
	require.NoError(t, err)
	statements, err := persistence.LoadAndSplitQueryFromReaders([]io.Reader{bytes.NewReader(text)})
	require.NoError(t, err)
	for _, s := range statements {
		require.NoError(t, db.Exec(s), s)
	}
	require.NoError(t, db.CreateSchemaVersionTables())
	require.NoError(t, db.UpdateSchemaVersion(name, version, version))
	require.NoError(t, db.Close())
}
