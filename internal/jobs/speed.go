package jobs

import (
	"fmt"

	"github.com/paretopress/paretopress/internal/device"
	"github.com/paretopress/paretopress/internal/fault"
)

// Values of [Run.Device] beside the times of one.
const (
	// DeviceAny breaks ties by [device.Any], which is no real device, so results show no speeds.
	DeviceAny = "any"
	// DeviceNone picks by size alone, as an empty Device does in the file of a job.
	DeviceNone = "none"
)

// ByTypes reports whether the job chooses nothing but types of ggml, so that a table of their speeds
// says how fast a candidate is.
func (j Run) ByTypes() bool { return j.Deployable == DeployableGGUF && j.Space == SpaceQuant }

// validateSpeed checks the options of speed. Device may still name a file, which the command replaces
// by its times.
func (j Run) validateSpeed() error {
	flag := "--speed"
	if j.Speed == 0 {
		flag = "--device"
	}
	switch wanted := j.Speed != 0 || j.Device != "" && j.Device != DeviceNone; {
	case !(j.Speed >= 0 && j.Speed < 1e9):
		return fault.Setting("speed", "%v, want a number of tokens per second", j.Speed)
	case (j.Device == DeviceAny || j.Device == DeviceNone) && (j.Speed != 0 || j.Timed() && j.ByTypes()):
		return fault.Setting("device", "%s is not a real device, so its speed is unknown; leave out --device to use this machine", j.Device)
	case wanted && !j.ByTypes():
		return fmt.Errorf("%s needs GGUF output and --space %s", flag, SpaceQuant)
	case wanted && j.Method != MethodGuided:
		return fmt.Errorf("%s needs --method %s", flag, MethodGuided)
	case j.SpeedCommand != "" && j.ByTypes():
		return fault.Setting("speed-command", "this setting does not apply to GGUF quantization, where speeds are estimated for --device")
	case device.IsLine(j.Device):
		if _, err := device.ParseLine(j.Device); err != nil {
			return fault.Setting("device", "%w", err)
		}
	}
	return nil
}

// DeviceTable returns the times of the job's device. The error is for a job that the command line has
// not given any.
func (j Run) DeviceTable() (device.Table, error) {
	if j.Device == DeviceAny {
		return device.Any(), nil
	}
	if !device.IsLine(j.Device) {
		return device.Table{}, fault.Setting("device", "the job has no speed measurements for the quantization types; "+
			"run --dry-run prints a job that includes them")
	}
	return device.ParseLine(j.Device)
}

// Paced reports whether the search picks types by their speed too.
func (j Run) Paced() bool {
	return j.ByTypes() && j.Device != DeviceNone && (j.Device != "" || j.Speed > 0 || j.Timed())
}

// OnDevice reports whether that speed is a real device's, which results then show.
func (j Run) OnDevice() bool { return j.Paced() && j.Device != DeviceAny }
