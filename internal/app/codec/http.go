package codec

import (
	"net/http"
	"slices"

	"go.temporal.io/sdk/converter"
)

// maxRequest is the maximum size of a request in bytes: many times what a page of the Temporal UI
// shows.
const maxRequest = 64 << 20

// Handler returns a codec server, which decrypts payloads for the Temporal UI at the given origins
// (scheme://host[:port]), and encrypts what is entered there. Pages of other origins are refused,
// and programs, which name none, are served: whoever reaches the handler can read every job.
func (k *Keys) Handler(origins ...string) http.Handler {
	codec := http.MaxBytesHandler(converter.NewPayloadCodecHTTPHandler(lenient{k}), maxRequest)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Vary", "Origin")
		if origin := r.Header.Get("Origin"); origin != "" {
			if !slices.Contains(origins, origin) {
				http.Error(w, "codec: this server does not accept requests from the origin "+origin, http.StatusForbidden)
				return
			}
			w.Header().Set("Access-Control-Allow-Origin", origin)
			w.Header().Set("Access-Control-Allow-Credentials", "true")
		}
		if r.Method == http.MethodOptions {
			w.Header().Set("Access-Control-Allow-Methods", "POST")
			w.Header().Set("Access-Control-Allow-Headers", "Content-Type, X-Namespace, Authorization, Authorization-Extras")
			w.WriteHeader(http.StatusNoContent)
			return
		}
		codec.ServeHTTP(w, r)
	})
}
