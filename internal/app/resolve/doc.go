// Package resolve completes what a user asks for into a job, and finds its place.
//
// A [Request] is a value, made of a job's file, of flags or of a submission. A [Resolver] adds the
// defaults, downloads and opens models, settles presets, device and evaluator, and checks that the
// job fits the model and the machine. The result is a [Plan]. Errors in one setting are a
// [fault.SettingError].
//
// Nothing here parses flags or needs a Temporal server: the commands, the workers' intake and the
// library share it.
package resolve
