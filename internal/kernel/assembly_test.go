package kernel

import (
	"os"
	"regexp"
	"testing"
)

// One SSE instruction among AVX instructions can double the time of a short kernel.
func TestAssemblyHasNoSSEInstructions(t *testing.T) {
	code, err := os.ReadFile("asm_amd64.s")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range regexp.MustCompile(`(?m)^\t[A-UW-Z].* X\d.*`).FindAll(code, -1) {
		t.Errorf("use the AVX form of this instruction: %s", line)
	}
}
