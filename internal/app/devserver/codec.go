package devserver

import (
	"fmt"
	"net"
	"net/http"
	"strconv"
	"time"
)

// startCodec serves o.Codec for the UI on a free port and returns its URL.
func (s *Server) startCodec(o Options, uiPort int) (string, error) {
	l, err := net.Listen("tcp", hostPort(0))
	if err != nil {
		return "", fmt.Errorf("devserver: the codec server: %w", err)
	}
	pages := []string{"http://" + hostPort(uiPort), "http://" + net.JoinHostPort("localhost", strconv.Itoa(uiPort))}
	s.codec = &http.Server{Handler: o.Codec(pages...), ReadHeaderTimeout: 10 * time.Second}
	go func() { _ = s.codec.Serve(l) }() // until Stop
	return "http://" + l.Addr().String(), nil
}
