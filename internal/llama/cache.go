//go:build !static && (linux || darwin || windows) && (amd64 || arm64)

package llama

// Cache has the model keep keys and values in other types from now on.
func (s *Server) Cache(a CacheArgs, _ *None) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.model.freeContext()
	s.model.cache = a
	return nil
}

// store sets the types of the cache, if any are given. Values in blocks need flash attention.
func (p *ctxParams) store(a CacheArgs) {
	if a.Rounds {
		w := ints(p)
		w[at.fused], w[at.cache], w[at.cache+1] = 1, a.Keys, a.Values
	}
}
