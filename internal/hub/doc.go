// Package hub downloads models of the Hugging Face Hub into the cache of its Python client, and
// uploads files to it.
//
//	ref, err := hub.Parse("hf:HuggingFaceTB/SmolLM2-135M-Instruct@main")
//	m, err := hub.New(os.Getenv).Fetch(ctx, ref, nil)
//	ck, err := model.Open(m.Path) // m.Ref names exactly this model: its revision is a commit
//
// # Environment
//
// The defaults are in brackets. HF_ENDPOINT is the URL of the Hub [https://huggingface.co].
// HF_TOKEN is the access token, which is sent to the Hub only; if it is not set, the token is read
// from the file HF_TOKEN_PATH [HF_HOME/token]. With HF_HUB_DISABLE_IMPLICIT_TOKEN no token is sent.
// HF_HUB_CACHE is the directory of the cache [HF_HOME/hub] and HF_HOME its parent
// [XDG_CACHE_HOME/huggingface, or ~/.cache/huggingface]. With HF_HUB_OFFLINE no request is sent.
// Proxies come from the process's environment.
//
// # The cache
//
// It has the layout of huggingface_hub, so that each client finds what the other downloaded:
//
//	models--owner--name/blobs/<etag>                  content; <etag>.incomplete during the download
//	models--owner--name/snapshots/<commit>/<file>     a symbolic or hard link to the blob, or a copy
//	models--owner--name/refs/<revision>               the last seen commit of a branch or tag
//	models--owner--name/.no_exist/<commit>/<file>     empty: the commit has no such file
//	.locks/models--owner--name/<etag>.lock            held during the download
//
// A commit that is completely in the cache is used without a request. For a branch or tag the
// client asks the Hub for the commit; if the Hub does not answer or refuses, the last seen commit
// is used, and [Model.Offline] says why.
//
// # Which files are downloaded
//
// The model card and the license files are always downloaded. So is the file in a reference, or all
// parts of the model of which it is one; otherwise the files that a model needs: config.json, which
// is judged first, along with the model card (see [Client.CheckConfig]), the tokenizer and its
// templates, and the weights as safetensors (the files in the index, if there is one). The name of
// a blob is its SHA-256 or git's hash, which is verified; if a mirror names it otherwise, only its
// length is checked. Partial downloads are resumed, also by another process, and very large files
// come in ranges. A request whose token is refused is repeated without it.
//
// # Uploads
//
// [Client.CheckCard] has the Hub judge a README; [Client.OpenDestination] creates a repository and
// checks the token; [Destination.Upload] sends large files by Git LFS, whole or in parts, and then
// commits all files at once. It keeps no state on disk: the Hub says which content it has.
//
// Requests and headers: https://huggingface.co/docs/huggingface_hub/guides/manage-cache and the
// client's source.
package hub
