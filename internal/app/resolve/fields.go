package resolve

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/search"
)

// fieldOf returns the field with a key, its name in YAML, of the struct that job points to.
func fieldOf(job any, key string) (field reflect.Value, ok bool) {
	v := reflect.ValueOf(job).Elem()
	index, ok := indexesOf(v.Type())[key]
	if !ok {
		return field, false
	}
	return v.FieldByIndex(index), true
}

// indexes holds the results of indexesOf: a wrong file may have many thousands of keys.
var indexes sync.Map

// indexesOf returns the indexes of a struct's fields by their keys.
func indexesOf(t reflect.Type) map[string][]int {
	if known, ok := indexes.Load(t); ok {
		return known.(map[string][]int)
	}
	all := map[string][]int{}
	for _, f := range reflect.VisibleFields(t) {
		if key, _, _ := strings.Cut(f.Tag.Get("yaml"), ","); key != "" {
			all[key] = f.Index
		}
	}
	indexes.Store(t, all)
	return all
}

// Keys returns the settings of a kind of job, sorted.
func Keys[J Job]() []string { return slices.Sorted(maps.Keys(indexesOf(reflect.TypeFor[J]()))) }

// HasKey reports whether a kind of job has a setting.
func HasKey[J Job](key string) bool {
	_, ok := fieldOf(new(J), key)
	return ok
}

// setField sets a field of a job from text. Counts may have k or M, fractions may be percentages,
// and lists have commas.
func setField(field reflect.Value, text string) (err error) {
	switch p := field.Addr().Interface().(type) {
	case *string:
		*p = text
	case *bool:
		*p, err = strconv.ParseBool(text)
	case *int:
		var n int64
		n, err = strconv.ParseInt(text, 0, 0)
		*p = int(n)
	case *int64:
		*p, err = jobs.ParseTokens(text)
	case *uint64:
		*p, err = strconv.ParseUint(text, 0, 64)
	case *float32, *float64:
		var x float64
		x, err = search.ParseFraction(text)
		field.SetFloat(x)
	case *time.Duration:
		*p, err = ParseTime(text)
	case *[]string:
		if *p = nil; text != "" {
			*p = strings.Split(text, ",")
		}
	case *[]int:
		*p = nil
		for item := range strings.SplitSeq(text, ",") {
			n, err := strconv.Atoi(strings.TrimSpace(item))
			if err != nil {
				return err
			}
			*p = append(*p, n)
		}
	default:
		panic(fmt.Sprintf("a setting of type %T", p))
	}
	return err
}

// ParseTime reads a time in Go's units or in days: 90m, 2h, 1d, 1d12h.
func ParseTime(text string) (whole time.Duration, err error) {
	wrong, rest := fmt.Errorf("%q is not a duration such as 90m, 2h or 1d", text), text
	if days, more, ok := strings.Cut(text, "d"); ok {
		n, err := strconv.ParseFloat(days, 64)
		if err != nil || !(n >= 0 && n < 1e5) {
			return 0, wrong
		}
		whole, rest = time.Duration(n*float64(24*time.Hour)), cmp.Or(more, "0")
	}
	part, err := time.ParseDuration(rest)
	if _, unitless := time.ParseDuration(text + "h"); err != nil && unitless == nil {
		return 0, fmt.Errorf("%s has no unit; add one, as in %[1]sm or %[1]sh", text)
	}
	if err != nil {
		return 0, wrong
	}
	return whole + part, nil
}
