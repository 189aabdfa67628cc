package price

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestCapOutliers(t *testing.T) {
	for name, c := range map[string]struct{ errors, products, want []float64 }{
		"a finer level that costs more":   {[]float64{1, 4}, []float64{16, 2, 2, 4}, []float64{1, 0.5, 0.5, 4}},
		"a finer level that costs less":   {[]float64{1, 4}, []float64{3, 2, 2, 4}, []float64{3, 2, 2, 4}},
		"a similar level that costs more": {[]float64{3, 4}, []float64{16, 2, 2, 4}, []float64{16, 2, 2, 4}},
	} {
		priceTable{products: c.products, errors: c.errors}.capOutliers()
		assert.Equal(t, c.want, c.products, name)
	}
}
