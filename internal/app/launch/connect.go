package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/contrib/envconfig"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/log"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/devserver"
	"github.com/paretopress/paretopress/internal/app/devserver/lease"
	"github.com/paretopress/paretopress/internal/app/joblog"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows"
)

// Backend is the Temporal server that a command talks to, with the server and the workers that this
// process runs.
type Backend struct {
	Client    client.Client
	Namespace string
	Address   string
	ui        string            // address of the UI, empty if not known
	server    *devserver.Server // nil unless this process runs it
	workers   *evalworker.Worker
	other     lease.Info // of the process that serves the data folder; zero if this one does, or for a cluster

	payloads   converter.DataConverter // reads what the server has of jobs
	unreadable *unreadable
	warn       func(format string, args ...any)
}

// Embedded reports whether this process runs the server.
func (b *Backend) Embedded() bool { return b.server != nil }

// stays reports whether the server goes on with a job when this command ends. An embedded server
// does not, be it this command's or another command's.
func (b *Backend) stays() bool { return !b.Embedded() && !b.other.Embedded }

// Close stops what this process runs, workers first and the server last, so that no work is lost.
func (b *Backend) Close() {
	b.stopWorkers()
	if b.Client != nil {
		b.Client.Close()
	}
	if b.server != nil {
		ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
		defer cancel()
		if err := b.server.Stop(ctx); err != nil {
			b.warn("paretopress: stopping the server: %v", err)
		}
	}
}

// stopWorkers stops the workers of this process, if it has any.
func (b *Backend) stopWorkers() {
	if b.workers == nil {
		return
	}
	if err := b.workers.Stop(); err != nil {
		b.warn("paretopress: stopping the workers: %v", err)
	}
	b.workers = nil
}

// named reports whether the user named a Temporal server for this command, by a flag or the
// environment.
func (ln *Launcher) named() bool {
	return !ln.Here && (ln.Address != "" || ln.Profile != "" || ln.Getenv("TEMPORAL_ADDRESS") != "" || ln.Getenv("TEMPORAL_PROFILE") != "")
}

// Elsewhere reports whether jobs go to the user's own Temporal server: either one that the user
// named or, unless a server runs on the data folder, the one in the default profile of the standard
// configuration file, which temporal config set writes.
func (ln *Launcher) Elsewhere() bool {
	if ln.Here {
		return false
	}
	if ln.named() {
		return true
	}
	if ln.Catalog.Data != "" {
		if _, running := lease.Lookup(ln.Catalog.Data); running {
			return false
		}
	}
	file := ln.temporalFile()
	if file == "" {
		return false
	}
	conf, err := envconfig.LoadClientConfig(envconfig.LoadClientConfigOptions{ConfigFilePath: file})
	if err != nil {
		return true // dial reports it
	}
	profile := conf.Profiles["default"]
	return profile != nil && profile.Address != ""
}

// temporalFile returns the path of Temporal's configuration file, or "" if there is none.
func (ln *Launcher) temporalFile() string {
	if file := ln.Getenv("TEMPORAL_CONFIG_FILE"); file != "" {
		return file
	}
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "AppData"} { // by which the library finds it
		if ln.Getenv(name) != os.Getenv(name) {
			return ""
		}
	}
	if file := envconfig.DefaultConfigFilePath(); catalog.Exists(file) {
		return file
	}
	return ""
}

// ErrNoServer means that no server runs that could answer.
var ErrNoServer = errors.New("no server is running")

// errNoAnswer means that nothing answers at the address of a server.
var errNoAnswer = fault.Mark(fault.ErrUnavailable, errors.New("no Temporal server answers"))

// errNoNamespace means that the server lacks the namespace that the user named.
var errNoNamespace = errors.New("no namespace")

// Connect connects to a running server: the one that the user named, or else the one that another
// process runs on the data folder.
func (ln *Launcher) Connect(ctx context.Context) (*Backend, error) {
	if ln.Elsewhere() {
		return ln.dial(ctx, client.Options{}, "")
	}
	if err := ln.Catalog.NeedData(); err != nil {
		return nil, err
	}
	info, ok := lease.Lookup(ln.Catalog.Data)
	if !ok {
		return nil, fmt.Errorf("%w on data directory %s: start one with paretopress server, or name one with --address", ErrNoServer, ln.Catalog.Data)
	}
	if keys, err := ln.Keys(); err != nil {
		return nil, err
	} else if err := keys.Fits(info.Keys); err != nil {
		return nil, fault.Usage("process %d serves data directory %s, and %w", info.PID, ln.Catalog.Data, err)
	}
	// TLS settings and API keys in the environment are not meant for our own server.
	b, err := ln.dial(ctx, client.Options{HostPort: info.Address, Namespace: cmp.Or(ln.Namespace, devserver.DefaultNamespace)}, info.UI)
	switch now, ok := lease.Lookup(ln.Catalog.Data); {
	case err == nil:
		b.other = info
	case errors.Is(err, errNoNamespace):
		return nil, err
	case ctx.Err() == nil && (!ok || now != info): // it has just ended
		return nil, fmt.Errorf("%w on data directory %s any more", ErrNoServer, ln.Catalog.Data)
	case ctx.Err() == nil:
		return nil, fmt.Errorf("process %d, which serves data directory %s, does not answer; is it suspended? %w", info.PID, ln.Catalog.Data, err)
	}
	return b, err
}

// WithPort returns an address with the port of Temporal's servers, unless it has another. gRPC
// would take the HTTPS port.
func WithPort(address string) string {
	if _, _, err := net.SplitHostPort(address); err == nil || address == "" || strings.Contains(address, "/") {
		return address
	}
	return net.JoinHostPort(strings.Trim(address, "[]"), "7233")
}

// answerTimeout is how long a server may take to answer the first questions.
const answerTimeout = 10 * time.Second

// dial opens a client with the given options or, if they have no address, with the options from the
// flags and the standard Temporal environment configuration.
func (ln *Launcher) dial(ctx context.Context, o client.Options, ui string) (*Backend, error) {
	if o.HostPort == "" {
		var err error
		o, err = envconfig.LoadClientOptions(envconfig.LoadClientOptionsRequest{
			ConfigFilePath: ln.temporalFile(), ConfigFileProfile: ln.Profile, EnvLookup: environment(ln.Getenv)})
		if err != nil {
			return nil, fault.Usage("Temporal configuration: %w", err)
		}
		o.HostPort = WithPort(cmp.Or(ln.Address, o.HostPort))
		o.Namespace = cmp.Or(ln.Namespace, o.Namespace, client.DefaultNamespace)
	} else { // the server of the data folder, on this machine
		o.ConnectionOptions.GrpcCompression = &client.GrpcCompressionNone{}
	}
	keys, err := ln.Keys()
	if err != nil {
		return nil, err
	}
	unreadable := new(unreadable)
	keys.Configure(&o, unreadable.note)
	if ln.metrics != nil {
		ln.metrics.Configure(&o)
	}
	if ln.Log != nil {
		o.Interceptors = append(o.Interceptors, joblog.New(ln.Log))
	}
	o.Logger = log.NewStructuredLogger(slog.New(slog.DiscardHandler)) // commands report errors themselves
	if err := checkCertificates(o.ConnectionOptions); err != nil {
		return nil, err
	}
	handshakes := watch(&o.ConnectionOptions)
	o.ConnectionOptions.DialOptions = append(o.ConnectionOptions.DialOptions, explainCalls(o.HostPort))
	bounded, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	c, err := client.DialContext(bounded, o)
	if err != nil {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		by := ""
		if file := ln.temporalFile(); file != "" && ui == "" && ln.Address == "" && ln.Getenv("TEMPORAL_ADDRESS") == "" {
			by = fmt.Sprintf(", which is configured in %s (to ignore that file and use the built-in server, "+
				"set TEMPORAL_CONFIG_FILE=%s)", file, os.DevNull)
		}
		if why := handshakes.why(o, err); why == hangsUp {
			return nil, fmt.Errorf("the Temporal server at %s%s cannot be used: %w", o.HostPort, by, errHangsUp)
		} else if why != "" {
			return nil, fmt.Errorf("the Temporal server at %s%s cannot be used: %s", o.HostPort, by, why)
		}
		if ln.recalled {
			by = fmt.Sprintf(", where the job runs (--address %s continues it on this machine alone)", NoServer)
		}
		return nil, fmt.Errorf("%w at %s%s: %w", errNoAnswer, o.HostPort, by, err)
	}
	if err := checkNamespace(bounded, c, o); err != nil {
		c.Close()
		return nil, err
	}
	return &Backend{Client: c, Namespace: o.Namespace, Address: o.HostPort, ui: ui, payloads: o.DataConverter, unreadable: unreadable, warn: ln.Say}, nil
}

// Disk space in bytes for the database of a server: to start with, and below which it cannot grow.
// Without it, the server waits for its own database until every call has timed out.
const (
	firstRoom = 8 << 20
	leastRoom = 1 << 20
)

// serve starts the embedded server and, with slots above 0, workers in this process.
func (ln *Launcher) serve(ctx context.Context, o devserver.Options, slots int) (*Backend, error) {
	if err := ln.Catalog.NeedData(); err != nil {
		return nil, err
	}
	o.DataDir = ln.Catalog.Data
	o.Namespace = cmp.Or(ln.Namespace, devserver.DefaultNamespace)
	if err := durable.CheckSpace(ln.Catalog.Data, firstRoom); err != nil {
		return nil, fmt.Errorf("not enough disk space for the server's database; choose another disk with --data: %w", err)
	}
	keys, err := ln.Keys()
	if err != nil {
		return nil, err
	}
	if keys.Encrypt() {
		o.Codec = keys.Handler
	}
	if slots > 0 {
		o.Keys = keys.IDs()
	}
	server, err := devserver.Start(o)
	if err != nil {
		return nil, err
	}
	b, err := ln.dial(ctx, client.Options{HostPort: server.Address(), Namespace: o.Namespace}, server.UI())
	if err != nil {
		b = &Backend{warn: ln.Say}
	}
	b.server = server
	if err == nil {
		err = ln.keepInterrupted(ctx, b)
	}
	if err == nil && slots > 0 {
		err = ln.startWorkers(b, slots)
	}
	if err != nil {
		b.Close()
		return nil, err
	}
	return b, nil
}

// startWorkers starts workers for b in this process.
func (ln *Launcher) startWorkers(b *Backend, slots int) error {
	o := ln.Resolver.Options()
	o.Slots = slots
	o.Hub.Verify = ln.daemon != nil && ln.Remote != nil // a damaged model would fail the jobs of others
	if ln.Remote == nil {
		w, err := evalworker.New(b.Client, o)
		if err != nil {
			return err
		}
		return ln.startWorker(b, w)
	}
	home, err := ln.homeID()
	if err != nil && ln.daemon == nil { // on a full disk it is the home of no folder
		return err
	}
	if card, ok := ln.Resolver.Card(context.Background()); ok {
		ln.Remote.Card = cmp.Or(card.Description, card.Name)
	}
	w, err := evalworker.NewRemote(b.Client, o, ln.Remote, home, true)
	if err != nil {
		return err
	}
	if b.Embedded() {
		w.AlsoLocal(b.Client)
	}
	if ln.daemon != nil {
		w.Stay(ln.service(b))
	}
	return ln.startWorker(b, w)
}

// startWorker starts a worker for b, which takes the jobs of all keys that this process has.
func (ln *Launcher) startWorker(b *Backend, w *evalworker.Worker) error {
	keys, err := ln.Keys()
	if err != nil {
		return err
	}
	w.AlsoKeys(keys.Reads()...)
	if err := w.Start(); err != nil {
		return fmt.Errorf("start workers: %w", err)
	}
	b.workers = w
	if ln.daemon != nil {
		ln.daemon.workers.Store(w)
	}
	return nil
}

// attributes registers the search attributes, by which runs can be found by model and phase in the
// UI, and reports whether the namespace has them; it may not allow it.
func (ln *Launcher) attributes(ctx context.Context, b *Backend) bool {
	err := workflows.RegisterAttributes(ctx, b.Client, b.Namespace)
	if err != nil && ctx.Err() == nil {
		ln.Say("note    the job runs without search attributes (the namespace's owner can add them; "+
			"see docs/reference/temporal.md): %s", ui.OneLine(err))
	}
	return err == nil
}

// RunURL returns the URL of a job's page in the Temporal UI, or "" if the UI's address is not
// known.
func (b *Backend) RunURL(id string) string {
	if b.ui == "" {
		return ""
	}
	return b.RunURLAt(b.ui, id)
}

// RunURLAt returns the URL of a job's page in the UI at the address ui. It opens the tab with the
// progress, which the UI only has below the id of an execution; if the server does not name that,
// it opens the first tab.
func (b *Backend) RunURLAt(ui, id string) string {
	ctx, cancel := context.WithTimeout(context.Background(), statusTimeout)
	defer cancel()
	d, _ := b.Client.DescribeWorkflowExecution(ctx, id, "") // nil with an error
	return ui + "/" + workflows.PagePath(b.Namespace, id, d.GetWorkflowExecutionInfo().GetExecution().GetRunId())
}

// environment looks variables up in the injected environment.
type environment func(string) string

func (e environment) Environ() []string { return os.Environ() }

func (e environment) LookupEnv(name string) (string, bool) {
	v := e(name)
	return v, v != ""
}

// ResumeCommand returns the command that resumes a job.
func (ln *Launcher) ResumeCommand(id string) string {
	return "paretopress jobs resume " + id + ln.ServerFlags()
}

// ServerFlags returns the flags that name the server for suggested commands.
func (ln *Launcher) ServerFlags() string {
	f := ln.Catalog.DataFlag()
	for _, v := range []struct{ name, value string }{{"address", ln.Address}, {"namespace", ln.Namespace}, {"profile", ln.Profile}} {
		if v.value != "" {
			f += " --" + v.name + " " + jobs.ShellWord(v.value)
		}
	}
	return f
}
