package launch

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/paretopress/paretopress/internal/fault"
)

// page is an HTTP server of this process for a tool of the user's.
type page struct {
	server   *http.Server
	listener net.Listener
}

// Listen serves HTTP at an address, host:port or a port alone. Without a host only this machine
// reaches it.
func Listen(flag, address string, h http.Handler) (*page, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		host, port = "", address
	}
	if host == "" {
		host = "127.0.0.1"
	}
	l, err := net.Listen("tcp", net.JoinHostPort(host, port))
	var wrong *net.AddrError
	var unknown *net.DNSError
	if errors.As(err, &wrong) || errors.As(err, &unknown) {
		return nil, fault.Usage("%s: %q is not an address such as 127.0.0.1:9090", flag, address)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	p := &page{&http.Server{Handler: h, ReadHeaderTimeout: 10 * time.Second}, l}
	go func() { _ = p.server.Serve(l) }() // until close
	return p, nil
}

func (p *page) URL() string { return "http://" + p.listener.Addr().String() }

// Close does nothing for nil.
func (p *page) Close() {
	if p != nil {
		_ = p.server.Close()
	}
}
