package evalworker

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/outfile"
)

// sumModel returns the SHA-256 of each file of a model in a run directory, by its slash-separated
// path there. It leaves out the model card, which users may edit.
func sumModel(folder, name string, withAdapter bool) (map[string]string, error) {
	path := filepath.Join(folder, name)
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	var parts []string
	if info.IsDir() {
		installed, err := durable.Installed(path)
		if err != nil {
			return nil, err
		}
		for _, part := range installed {
			if base := filepath.Base(part); base != "README.md" && !strings.HasPrefix(base, ".") {
				parts = append(parts, filepath.Join(name, part))
			}
		}
	} else {
		parts = []string{name}
		if adapter := writer.AdapterOf(path); withAdapter && adapter != "" {
			parts = append(parts, filepath.Base(adapter))
		}
	}
	sums := map[string]string{}
	for _, part := range parts {
		if sums[filepath.ToSlash(part)], err = outfile.Sum(filepath.Join(folder, part)); err != nil {
			return nil, err
		}
	}
	return sums, nil
}

// recordOf returns what a run recorded when it wrote a model, or the zero value.
func recordOf(folder, name string) writtenFile {
	written, _ := writtenFiles(folder) // WriteFiles reports a damaged record.
	return written[name]
}

// fastestSums returns the checksums that are fastest to verify for the files of the named model.
func (f writtenFile) fastestSums(name string) map[string]string {
	sums := maps.Clone(f.SHA256)
	if sums != nil && f.CRC != "" {
		sums[name] = f.CRC
	}
	return sums
}

// Checksum returns the SHA-256, in hexadecimal, with which a run wrote the model of this name in
// its directory. If the run recorded none, the model is read. The checksum of a directory is that
// of the lines "SHA256  NAME\n" of its files, sorted by name, without README.md and hidden files.
func Checksum(folder, name string) (sum string, err error) {
	sums := recordOf(folder, name).SHA256
	if sums == nil {
		if sums, err = sumModel(folder, name, false); err != nil {
			return "", err
		}
	}
	if sum, ok := sums[name]; ok {
		return sum, nil
	}
	var list []byte
	for _, part := range slices.Sorted(maps.Keys(sums)) {
		list = fmt.Appendf(list, "%s  %s\n", sums[part], strings.TrimPrefix(part, name+"/"))
	}
	return fmt.Sprintf("%x", sha256.Sum256(list)), nil
}

// verify returns an error if a model in a run directory differs from what the run wrote. A missing
// model is no error, because the run writes it again.
func verify(folder, name string) error {
	record, path := recordOf(folder, name), filepath.Join(folder, name)
	info, err := os.Stat(path)
	if err != nil {
		return nil
	}
	intact := record.Bytes == 0 || info.Size() == record.Bytes
	for part, want := range record.fastestSums(name) {
		same, err := outfile.Matches(filepath.Join(folder, filepath.FromSlash(part)), want)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		intact = intact && same
	}
	// A worker may have written a better model while this one was read.
	if intact || !maps.Equal(record.SHA256, recordOf(folder, name).SHA256) {
		return nil
	}
	return errDamaged(path)
}

func errDamaged(path string) error {
	return fmt.Errorf("%s is not the file that the run wrote (%w): move it away, and the same command writes it again",
		path, outfile.ErrMismatch)
}

// VerifyFiles reads the models that a run has written, and returns an error for the first one that
// is unreadable, damaged or replaced. Runs that recorded no checksums are checked by size.
func VerifyFiles(folder string) error {
	written, _ := writtenFiles(folder) // WriteFiles reports a damaged record.
	for _, name := range slices.Sorted(maps.Keys(written)) {
		if err := verify(folder, name); err != nil {
			return err
		}
	}
	return nil
}

// ReplacedFiles returns the sorted names of a run's GGUF files that fail [VerifyFiles].
func ReplacedFiles(folder string) (names []string) {
	written, _ := writtenFiles(folder) // WriteFiles reports a damaged record.
	for _, name := range slices.Sorted(maps.Keys(written)) {
		if written[name].Bytes > 0 && verify(folder, name) != nil {
			names = append(names, name)
		}
	}
	return names
}
