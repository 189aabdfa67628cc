# What workflowcheck v0.6.0 does not know of: the functions of math/rand/v2 that draw from the process.
decls:
  math/rand/v2.Int: true
  math/rand/v2.IntN: true
  math/rand/v2.Int32: true
  math/rand/v2.Int32N: true
  math/rand/v2.Int64: true
  math/rand/v2.Int64N: true
  math/rand/v2.Uint: true
  math/rand/v2.UintN: true
  math/rand/v2.Uint32: true
  math/rand/v2.Uint32N: true
  math/rand/v2.Uint64: true
  math/rand/v2.Uint64N: true
  math/rand/v2.N: true
  math/rand/v2.Float32: true
  math/rand/v2.Float64: true
  math/rand/v2.NormFloat64: true
  math/rand/v2.ExpFloat64: true
  math/rand/v2.Perm: true
  math/rand/v2.Shuffle: true
  # These run only in a workflow without a server, which is never replayed.
  (*github.com/paretopress/paretopress/internal/flow.Context).Execute: false
  (*github.com/paretopress/paretopress/internal/flow.Context).await: false
  (*github.com/paretopress/paretopress/internal/flow.process).derive: false
  (*github.com/paretopress/paretopress/internal/flow.process).start: false
