package device

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/objective"
)

// TestForms: a table has the same times in a file, in a line, and in the line that is made of that
// line.
func TestForms(t *testing.T) {
	table := Table{Version: Version, Block: Rate{41234, 0}, Types: map[string]Rate{"f16": {61.0049, 9.3}, "q4_K": {20, 4}}}
	data, _ := json.Marshal(table)
	name := filepath.Join(t.TempDir(), "phone.json")
	if err := os.WriteFile(name, data, 0o644); err != nil {
		t.Fatal(err)
	}
	read, err := Read(name)
	const line = "block=4.123e4/0,f16=61/9.3,q4_K=20/4"
	if err != nil || read.Line() != line || !IsLine(line) || IsLine(name) {
		t.Fatalf("%q, %v", read.Line(), err)
	}
	parsed, err := ParseLine(line)
	if err != nil || parsed.Line() != line {
		t.Fatalf("%q, %v", parsed.Line(), err)
	}
	reads := Rate{Decode: 1e6, Prefill: 5e5}
	for kind, want := range map[string]objective.Times{"q4_K": {Decode: 20000, Prefill: 2000}, "bf16": {Decode: 61000, Prefill: 4650}} {
		if got := parsed.Time(kind, reads); got != want {
			t.Errorf("%s: %+v, want %+v", kind, got, want)
		}
	}
}

func TestBadTables(t *testing.T) {
	for line, want := range map[string]string{
		"block=1/1":              "no timing for type f16",
		"block=1/1,f16=2":        "is not TYPE=",
		"block=1/1,f16=0/1":      "picoseconds",
		"block=1/1,f16=NaN/1":    "picoseconds",
		"block=-1/1,f16=1/1":     "a layer takes",
		"block=Inf/1,f16=1/1":    "a layer takes",
		"block=1/1,f16=1/1,,q=1": "is not TYPE=",
	} {
		if _, err := ParseLine(line); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", line, err, want)
		}
	}
	for data, want := range map[string]string{`{"cpu": "x"}`: "bench --types --json", "text": "bench --types --json", `{"version": 2, "types_ps": {}}`: "format version 2"} {
		name := filepath.Join(t.TempDir(), "device.json")
		if err := os.WriteFile(name, []byte(data), 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := Read(name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", data, err, want)
		}
	}
}

func TestCardAndCache(t *testing.T) {
	const line = "block=1/1,f16=2/1,cache:f16=100,cache:q4_0=300,card=8000000000,cpu:block=9/9,cpu:f16=60/9,name=a_card"
	table, err := ParseLine(line)
	if err != nil || table.Line() != line || table.CPU.Types[Dense].Decode != 60 {
		t.Fatalf("%q, %v", table.Line(), err)
	}
	if got := table.Attention("q8_0", "q4_0", 1e6); got != 200_000 {
		t.Errorf("%d ns", got)
	}
	if _, err := ParseLine("block=1/1,f16=2/1,card=8"); err == nil {
		t.Error("a card without a processor is taken")
	}
}

// TestAny holds the table that jobs name: with another one the same job would give other bytes.
func TestAny(t *testing.T) {
	if got := fmt.Sprintf("%x", sha256.Sum256([]byte(Any().Line()))); got[:12] != "1e65948ddd74" {
		t.Errorf("digest %s", got)
	}
}

func TestOfKind(t *testing.T) {
	bits := func(string) float64 { return 4 }
	for _, kind := range Kinds() {
		one, _ := OfKind(kind, 1, bits)
		two, _ := OfKind(kind, 2, bits)
		many, _ := OfKind(kind, 1000, bits)
		if a, b, c := one.Types["iq3_s"].Decode, two.Types["iq3_s"].Decode, many.Types["iq3_s"].Decode; a != 2*b || c != 12.5 {
			t.Errorf("%s: %v, %v and %v ps", kind, a, b, c)
		}
	}
}

// TestByHand reads the table that the manual shows.
func TestByHand(t *testing.T) {
	page, err := os.ReadFile("../../docs/guides/speed.md")
	example := regexp.MustCompile("(?s)```json\n(.*?)```").FindSubmatch(page)
	name := filepath.Join(t.TempDir(), "phone.json")
	if err != nil || example == nil || os.WriteFile(name, example[1], 0o644) != nil {
		t.Fatalf("no example: %v", err)
	}
	if table, err := Read(name); err != nil || table.Types["q4_0"] != (Rate{120, 120}) {
		t.Errorf("%+v, %v", table, err)
	}
}

func TestThreadsOn(t *testing.T) {
	const cpu = "Intel(R) Core(TM) i7 @ 2.6GHz"
	for _, c := range []struct {
		device        string
		threads, want int
	}{{cpu, 1, 1}, {cpu, 6, 6}, {cpu, 0, 0}, {"Apple M2", 6, 0}, {"", 0, 0}} {
		table := Any()
		table.Device, table.Threads = c.device, c.threads
		if n, ok := mustParse(table.Line()).ThreadsOn(cpu); ok != (c.want > 0) || ok && n != c.want {
			t.Errorf("%+v: %d threads, %v", c, n, ok)
		}
	}
}
