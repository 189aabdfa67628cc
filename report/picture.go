package report

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgimg"
	"gonum.org/v1/plot/vg/vgpdf"
	"gonum.org/v1/plot/vg/vgsvg"
)

// printDPI is the resolution that journals ask of pictures in colour.
const printDPI = 300

// FormatOf returns the format that the extension of a file's name stands for: svg, pdf or png. Any
// other is an error.
func FormatOf(name string) (string, error) {
	format := strings.ToLower(strings.TrimPrefix(filepath.Ext(name), "."))
	if !slices.Contains([]string{"svg", "pdf", "png"}, format) {
		return "", fmt.Errorf("%s does not end in .svg, .pdf or .png", name)
	}
	return format, nil
}

// writePicture writes what paint draws on a canvas of plotWidth and the given height, in a format:
// svg, pdf or png.
func writePicture(w io.Writer, format string, height vg.Length, paint func(draw.Canvas)) error {
	var canvas vg.CanvasWriterTo
	finish := func(data []byte) []byte { return data }
	switch format {
	case "svg":
		canvas, finish = vgsvg.New(plotWidth, height), withFallbackFonts
	case "pdf":
		canvas = latin1{vgpdf.New(plotWidth, height)}
	case "png":
		canvas, finish = vgimg.PngCanvas{Canvas: vgimg.NewWith(vgimg.UseWH(plotWidth, height), vgimg.UseDPI(printDPI))}, withResolution
	default:
		return fmt.Errorf("report: format %q is not svg, pdf or png", format)
	}
	paint(draw.New(canvas))
	var b bytes.Buffer
	if _, err := canvas.WriteTo(&b); err != nil {
		return fmt.Errorf("report: %s: %w", format, err)
	}
	_, err := w.Write(finish(b.Bytes()))
	return err
}

// withFallbackFonts names fonts of the same widths in an SVG picture, since few systems have the
// one that it was laid out with.
func withFallbackFonts(svg []byte) []byte {
	const family = "font-family:Liberation Sans"
	return bytes.ReplaceAll(svg, []byte(family), []byte(family+",Arial,Helvetica,sans-serif"))
}

// latin1 is a PDF canvas for text in UTF-8. The fonts of vgpdf have a byte for each character, and
// it takes strings as they are.
type latin1 struct{ *vgpdf.Canvas }

func (c latin1) FillString(f font.Face, at vg.Point, s string) {
	var b []byte
	for _, r := range s {
		if r > 0xff {
			r = '?'
		}
		b = append(b, byte(r))
	}
	c.Canvas.FillString(f, at, string(b))
}

// pngHeader is the length of the signature and the first chunk of every PNG file.
const pngHeader = 33

// pngSoftware is the chunk of text that marks a PNG picture as this program's.
const pngSoftware = "tEXtSoftware\x00paretopress"

// withResolution adds the resolution to a PNG picture, so that documents place it at its size, and
// the name of the program.
func withResolution(png []byte) []byte {
	const perMetre = (printDPI*10000 + 127) / 254
	resolution := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32([]byte("pHYs"), perMetre), perMetre)
	out := slices.Clone(png[:pngHeader])
	for _, chunk := range [][]byte{append(resolution, 1), []byte(pngSoftware)} { // 1: the unit is the metre
		out = append(binary.BigEndian.AppendUint32(out, uint32(len(chunk)-len("pHYs"))), chunk...)
		out = binary.BigEndian.AppendUint32(out, crc32.ChecksumIEEE(chunk))
	}
	return append(out, png[pngHeader:]...)
}

// IsPNGFigure reports whether a file that begins with head, 100 bytes or more, is a figure that this
// package wrote as PNG.
func IsPNGFigure(head []byte) bool {
	const former = "IHDR\x00\x00\x02\x5d\x00\x00\x01\x7a" // 605 × 378 pixels, before they had a mark
	return bytes.Contains(head, []byte(pngSoftware)) || bytes.Contains(head, []byte(former))
}
