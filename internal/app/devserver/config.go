package devserver

import (
	"crypto/sha256"
	"fmt"
	"net"
	"runtime"
	"strconv"
	"syscall"
	"time"

	"github.com/google/uuid"
	"go.temporal.io/server/common/authorization"
	"go.temporal.io/server/common/cluster"
	"go.temporal.io/server/common/config"
	"go.temporal.io/server/common/dynamicconfig"
	"go.temporal.io/server/common/membership/static"
	"go.temporal.io/server/common/primitives"
	"go.temporal.io/server/temporal"

	"github.com/paretopress/paretopress/internal/machine"
)

// clusterName is the name of the only cluster.
const clusterName = "active"

// services are the services of the server, all in this process.
var services = []primitives.ServiceName{
	primitives.FrontendService, primitives.HistoryService, primitives.MatchingService, primitives.WorkerService,
}

// ports are the ports that the server listens on.
type ports struct {
	ip   string // of the frontend and the UI
	grpc map[primitives.ServiceName]int
	http int // the frontend's HTTP API
	ui   int
}

// frontend returns the address that clients dial.
func (p ports) frontend() string { return p.public(p.grpc[primitives.FrontendService]) }

// public returns the address by which clients on this machine reach a port of the frontend or the
// UI.
func (p ports) public(port int) string {
	if net.ParseIP(p.ip).IsUnspecified() {
		return hostPort(port)
	}
	return net.JoinHostPort(p.ip, strconv.Itoa(port))
}

func hostPort(port int) string { return net.JoinHostPort(loopback, strconv.Itoa(port)) }

// choosePorts checks that the requested ports are free and chooses free ones for the rest. It
// checks the UI's port because the UI server would exit the process if the port were in use.
func choosePorts(o Options) (ports, error) {
	p := ports{ip: o.IP, grpc: map[primitives.ServiceName]int{}}
	var held []net.Listener // kept open until all are chosen, so that no port is chosen twice
	defer func() {
		for _, l := range held {
			l.Close()
		}
	}()
	take := func(ip string, port int, flag string) (int, error) {
		if port < 0 || port > 65535 {
			return 0, fmt.Errorf("devserver: %s: %d is not a port", flag, port)
		}
		address := net.JoinHostPort(ip, strconv.Itoa(port))
		l, err := net.Listen("tcp", address)
		if machine.IsErrno(err, syscall.EADDRINUSE) && o.AnyPort {
			l, err = net.Listen("tcp", net.JoinHostPort(ip, "0"))
		}
		if machine.IsErrno(err, syscall.EADDRINUSE) {
			return 0, fmt.Errorf("devserver: %s: %s is in use by another program", flag, address)
		}
		if machine.IsErrno(err, syscall.EADDRNOTAVAIL) {
			return 0, fmt.Errorf("devserver: --ip: this machine does not have the address %s", ip)
		}
		if err != nil {
			return 0, fmt.Errorf("devserver: %s: %w", flag, err)
		}
		held = append(held, l)
		if port == 0 {
			reserve(l)
		}
		return l.Addr().(*net.TCPAddr).Port, nil
	}
	var err error
	for _, s := range services {
		ip, port := loopback, 0
		if s == primitives.FrontendService {
			ip, port = o.IP, o.Port
		}
		if p.grpc[s], err = take(ip, port, "--port"); err != nil {
			return p, err
		}
	}
	if p.http, err = take(o.IP, 0, "--port"); err != nil {
		return p, err
	}
	if o.UIPort >= 0 {
		p.ui, err = take(o.IP, o.UIPort, "--ui-port")
	}
	return p, err
}

// reserve keeps Linux from handing the port of a listener to another program in the time between
// its closing and the server's start. It leaves a connection in TIME_WAIT, which bars the port from
// random choice for a minute but not from a listener that names it. Other systems choose in order.
func reserve(l net.Listener) {
	if runtime.GOOS != "linux" {
		return
	}
	client, err := net.DialTimeout("tcp", l.Addr().String(), time.Second)
	if err != nil {
		return // the port is only less safe
	}
	if accepted, err := l.Accept(); err == nil {
		_ = accepted.Close() // the side that closes first waits
	}
	_ = client.Close()
}

// dynamicConfig holds the server's settings that differ from the defaults, which are meant for
// clusters. The first starts a workflow's next step at once instead of at one of 20 polls a second;
// the rate limits are for a database that several servers share.
var dynamicConfig = dynamicconfig.StaticClient{
	dynamicconfig.MakeKey("history.transferProcessorMaxPollRPS"):            1000,
	dynamicconfig.MakeKey("history.persistenceMaxQPS"):                      45000,
	dynamicconfig.MakeKey("frontend.persistenceMaxQPS"):                     10000,
	dynamicconfig.MakeKey("system.forceSearchAttributesCacheRefreshOnRead"): true,
	dynamicconfig.HistoryCacheHostLevelMaxSize.Key():                        8096,
	dynamicconfig.XDCCacheMaxSizeBytes.Key():                                1,
	dynamicconfig.FrontendMaxNamespaceVisibilityRPSPerInstance.Key():        100,
	dynamicconfig.MatchingEnableFairness.Key():                              true, // between teams
	// Each partition of a queue keeps its own order of priorities. Those to read stay four, as they
	// were: databases of earlier versions have tasks in all.
	dynamicconfig.MatchingNumTaskqueueWritePartitions.Key(): 1,
}

// newServer returns the server, not yet started.
func newServer(database *config.SQL, p ports, log *logFile) (temporal.Server, error) {
	var c config.Config
	c.Global.Membership.MaxJoinDuration = 30 * time.Second
	c.Global.Membership.BroadcastAddress = loopback
	c.Persistence = config.Persistence{
		DefaultStore: "db", VisibilityStore: "db", NumHistoryShards: 1,
		DataStores: map[string]config.DataStore{"db": {SQL: database}},
	}
	id := sha256.Sum256([]byte(database.DatabaseName))
	c.ClusterMetadata = &cluster.Config{
		FailoverVersionIncrement: 10, MasterClusterName: clusterName, CurrentClusterName: clusterName,
		ClusterInformation: map[string]cluster.ClusterInformation{clusterName: {
			Enabled: true, InitialFailoverVersion: 1, RPCAddress: p.frontend(), HTTPAddress: p.public(p.http),
			ClusterID: uuid.NewSHA1(uuid.NameSpaceURL, id[:]).String(),
		}},
	}
	c.DCRedirectionPolicy.Policy = "noop"
	c.Archival.History.State, c.Archival.Visibility.State = config.ArchivalDisabled, config.ArchivalDisabled
	c.NamespaceDefaults.Archival.History.State = config.ArchivalDisabled
	c.NamespaceDefaults.Archival.Visibility.State = config.ArchivalDisabled
	c.PublicClient.HostPort = p.frontend()
	c.Services = map[string]config.Service{}
	hosts := map[primitives.ServiceName]static.Hosts{}
	for _, s := range services {
		rpc, address := config.RPC{BindOnIP: loopback, GRPCPort: p.grpc[s]}, hostPort(p.grpc[s])
		if s == primitives.FrontendService {
			rpc.BindOnIP, rpc.HTTPPort, address = p.ip, p.http, p.frontend()
		}
		c.Services[string(s)], hosts[s] = config.Service{RPC: rpc}, static.SingleLocalHost(address)
	}
	authorizer, err := authorization.GetAuthorizerFromConfig(&c.Global.Authorization)
	if err != nil {
		return nil, fmt.Errorf("devserver: %w", err)
	}
	claims, err := authorization.GetClaimMapperFromConfig(&c.Global.Authorization, log)
	if err != nil {
		return nil, fmt.Errorf("devserver: %w", err)
	}
	srv, err := temporal.NewServer(
		temporal.WithConfig(&c),
		temporal.ForServices(temporal.DefaultServices),
		temporal.WithStaticHosts(hosts),
		temporal.WithLogger(log),
		temporal.WithAuthorizer(authorizer),
		temporal.WithClaimMapper(func(*config.Config) authorization.ClaimMapper { return claims }),
		temporal.WithDynamicConfigClient(dynamicConfig),
	)
	if err != nil {
		return nil, fmt.Errorf("devserver: %w", err)
	}
	return srv, nil
}
