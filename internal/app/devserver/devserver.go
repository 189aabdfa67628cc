package devserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	uiserver "github.com/temporalio/ui-server/v2/server"
	uiconfig "github.com/temporalio/ui-server/v2/server/config"
	uioptions "github.com/temporalio/ui-server/v2/server/server_options"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	sdklog "go.temporal.io/sdk/log"
	"go.temporal.io/server/temporal"

	"github.com/paretopress/paretopress/internal/app/devserver/lease"
)

// loopback is the address that everything here listens on unless [Options] has another one for what
// clients need: there is no authentication.
const loopback = "127.0.0.1"

// Defaults of [Options].
const (
	DefaultNamespace = "default"
	DefaultRetention = 30 * 24 * time.Hour
)

// Timeouts of the server.
const (
	startTimeout = 60 * time.Second // until the namespace answers; it takes about a second
	stopTimeout  = 10 * time.Second // unless the caller's context ends earlier
)

// Options are the options of [Start].
type Options struct {
	DataDir   string        // folder of the database, the lock and the log; created if necessary
	IP        string        // that the frontend and the UI listen on; empty: loopback
	Port      int           // of the frontend (gRPC); 0: a free one
	UIPort    int           // of the UI; 0: a free one, negative: no UI
	Namespace string        // created if it does not exist; empty: DefaultNamespace
	Retention time.Duration // how long a new namespace keeps closed workflows; 0: DefaultRetention
	AnyPort   bool          // takes free ports where Port or UIPort is in use
	Embedded  bool          // see [lease.Info]
	Keys      string        // see [lease.Info]
	// Codec returns a codec server for a UI at these origins, which reads encrypted payloads by it;
	// nil: the UI shows them as they are.
	Codec func(origins ...string) http.Handler
}

// Server is a running server.
type Server struct {
	info  lease.Info
	lease *lease.Lease
	log   *logFile
	srv   temporal.Server
	ui    *uiserver.Server
	codec *http.Server // for the UI; nil if there is none
}

// Start starts the server and returns once it answers. The error wraps [lease.ErrInUse] if another
// process serves the folder. If a port is in use the error names its address and flag.
func Start(o Options) (_ *Server, err error) {
	if o.DataDir == "" {
		return nil, errors.New("devserver: no data directory given")
	}
	if o.DataDir, err = filepath.Abs(o.DataDir); err != nil {
		return nil, fmt.Errorf("devserver: %w", err)
	}
	o.IP, o.Namespace, o.Retention = cmp.Or(o.IP, loopback), cmp.Or(o.Namespace, DefaultNamespace), cmp.Or(o.Retention, DefaultRetention)
	if net.ParseIP(o.IP) == nil {
		return nil, fmt.Errorf("devserver: --ip: %q is not an IP address", o.IP)
	}
	s := &Server{}
	if s.lease, err = lease.Acquire(o.DataDir); err != nil {
		return nil, fmt.Errorf("devserver: %w", err)
	}
	defer func() {
		if err == nil {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		defer cancel()
		if e := s.Stop(ctx); e != nil {
			err = fmt.Errorf("%w (and then %w)", err, e)
		}
	}()
	if s.log, err = openLog(filepath.Join(o.DataDir, "server.log")); err != nil {
		return nil, fmt.Errorf("devserver: %w", err)
	}
	ports, err := choosePorts(o)
	if err != nil {
		return nil, err
	}
	database, err := openDatabase(o)
	if err != nil {
		return nil, err
	}
	s.info = lease.Info{Address: ports.frontend(), PID: os.Getpid(), Embedded: o.Embedded, Keys: o.Keys}
	if s.srv, err = newServer(database, ports, s.log); err != nil {
		return nil, err
	}
	if err = s.srv.Start(); err != nil {
		return nil, fmt.Errorf("devserver: start the Temporal server: %w", err)
	}
	if err = s.awaitNamespace(o.Namespace); err != nil {
		return nil, err
	}
	if o.UIPort >= 0 {
		if err = s.startUI(o, ports); err != nil {
			return nil, err
		}
	}
	if err = s.lease.Publish(s.info); err != nil {
		return nil, fmt.Errorf("devserver: %w", err)
	}
	return s, nil
}

// Address returns the frontend's address as host:port.
func (s *Server) Address() string { return s.info.Address }

// UI returns the URL of the UI without a path, or "" if there is none.
func (s *Server) UI() string { return s.info.UI }

// awaitNamespace waits until the namespace is ready.
func (s *Server) awaitNamespace(name string) error {
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	c, err := client.NewLazyClient(client.Options{HostPort: s.info.Address, Namespace: name, Logger: sdklog.NewStructuredLogger(s.log.SLog())})
	if err != nil {
		return fmt.Errorf("devserver: %w", err)
	}
	defer c.Close()
	for {
		_, err := c.CountWorkflow(ctx, &workflowservice.CountWorkflowExecutionsRequest{Namespace: name})
		if err == nil {
			return nil
		}
		select {
		case fatal := <-s.log.fatal:
			return fmt.Errorf("devserver: the Temporal server gave up: %s", fatal)
		case <-ctx.Done():
			return fmt.Errorf("devserver: the Temporal server at %s does not answer: %w (see %s)", s.info.Address, err, s.log.path)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// startUI starts the UI and waits until it listens.
func (s *Server) startUI(o Options, p ports) error {
	var codec uiconfig.Codec
	if o.Codec != nil {
		var err error
		if codec.Endpoint, err = s.startCodec(o, p.ui); err != nil {
			return err
		}
	}
	s.ui = uiserver.NewServer(uioptions.WithConfigProvider(&uiconfig.Config{
		Host:                p.ip,
		Port:                p.ui,
		TemporalGRPCAddress: s.info.Address,
		EnableUI:            true,
		DefaultNamespace:    o.Namespace,
		Codec:               codec,
		CORS:                uiconfig.CORS{CookieInsecure: true}, // plain HTTP on loopback
		HideLogs:            true,
		DisableNewsFetch:    true,
	}))
	ended := make(chan error, 1)
	go func() { ended <- s.ui.Start() }()
	address := p.public(p.ui)
	for deadline := time.Now().Add(startTimeout); ; {
		conn, err := net.DialTimeout("tcp", address, time.Second)
		if err == nil {
			conn.Close()
			s.info.UI = "http://" + address
			return nil
		}
		select {
		case e := <-ended:
			return fmt.Errorf("devserver: the UI failed to start: %w", e)
		case <-time.After(10 * time.Millisecond):
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("devserver: the UI at %s does not answer: %w", address, err)
		}
	}
}

// Stop stops the UI and the server and releases the data folder. It waits until ctx ends, but at
// most ten seconds; if the server has not stopped by then, the folder stays locked until this
// process ends.
func (s *Server) Stop(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	err := s.lease.Unpublish()
	done := make(chan error, 1)
	go func() {
		if s.ui != nil {
			s.ui.Stop()
		}
		if s.codec != nil {
			_ = s.codec.Close()
		}
		if s.srv != nil {
			done <- s.srv.Stop()
		} else {
			done <- nil
		}
	}()
	select {
	case e := <-done:
		err = errors.Join(err, e)
	case <-ctx.Done():
		return errors.Join(err, fmt.Errorf("devserver: the Temporal server has not stopped: %w", ctx.Err()))
	}
	if s.log != nil {
		err = errors.Join(err, s.log.Close())
	}
	return errors.Join(err, s.lease.Release())
}
