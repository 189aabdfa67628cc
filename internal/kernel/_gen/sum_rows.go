package main

import "github.com/mmcloughlin/avo/operand"

// sumRows generates the weighted sum of some rows of a table, which stays in registers.
func (g *gen) sumRows(i isa) {
	g.function(i, "sumRows", "sum, table *[64]float32, rows *int32, factors *float32, n int", `computes, for n >= 1 rows and from a sum of zeros,

	for i, row := range rows {
		sum[j] = fma32(table[row][j], factors[i], sum[j])
	}`)
	sum, table, rows, factors, n := g.argument("sum"), g.argument("table"), g.argument("rows"), g.argument("factors"), g.argument("n")
	var parts vec
	for range 4 {
		parts = append(parts, g.zeros()...)
	}
	g.Label("row")
	row, factor := g.GP64(), g.register()
	g.MOVLQSX(at(rows, 0), row)
	g.SHLQ(operand.U8(8), row) // A row has 256 bytes.
	g.ADDQ(table, row)
	g.VBROADCASTSS(at(factors, 0), factor)
	for j, part := range parts {
		g.VFMADD231PS(at(row, j*g.bytes), factor, part)
	}
	g.ADDQ(operand.I8(4), rows)
	g.ADDQ(operand.I8(4), factors)
	g.DECQ(n)
	g.JNZ(operand.LabelRef("row"))
	for j, part := range parts {
		g.VMOVUPS(part, at(sum, j*g.bytes))
	}
	g.end()
}
