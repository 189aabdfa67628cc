package fitness

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/objective"
)

func TestParse(t *testing.T) {
	for out, want := range map[string]objective.Numbers{
		"loading\n{\"a\": {\"b\": 0.5}, \"c\": 2, \"d\": \"x\"}\n\n": {"a.b": 0.5, "c": 2},
		"{\n \"a\": {\"b\": -1, \"e\": 3}\n}":                        {"a.b": -1},
		`{"a.b": 1, "c": 1, "d": 1, "e": 1, "f": 1, "g": 1, "h": 1}`: {"a.b": 1},
	} {
		got, err := parse([]byte(out), []string{"a.b"})
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for _, out := range []string{"", "0.5", "null", `{"a.b": NaN}`, `{"a.b": "1"}`, `{"a.b": 1e999}`, `{"b": 1}`} {
		_, err := parse([]byte(out), []string{"a.b"})
		require.Error(t, err, out)
	}
}

func TestParseWhatPythonPrints(t *testing.T) {
	for _, out := range []string{
		`{"acc": 0.5, "stderr": NaN, "max": -Infinity}`,
		"loading {model's\n{\n  \"acc\": 0.5\n}\ndone\n{'seconds': 3}\n",
		`{'acc': 0.5, 'name': "it's {", 'ok': True, 'x': None, 'e': nan, 'shape': (1,), 's': {1, 2}, 'f': <class 'int'>}`,
		`INFO result: {np.str_('acc'): np.float64(0.5), 'ok': np.True_} in 3s`,
		`{'acc': tensor([0.5000], device='cuda:0', grad_fn=<MeanBackward0>), 'all': array([1., ..., 2.], dtype=float32)}`,
		`defaultdict(<class 'float'>, {'acc': Decimal('0.5')})`,
		`OrderedDict([('acc', 5e-1)])`,
		"{'acc': 0.5,\n 'text': 'a '\n         'b'}",
		"\ufeff{\"acc\": 0.5}\r\n",
		"\xff\xfe{\x00'\x00a\x00c\x00c\x00'\x00:\x00.\x005\x00}\x00",
		"caf\xe9\n 10%\r{'acc': 0.1}\r100%\r{'acc': 0.5}\r\x1b[K",
		"\x1b[1m{\x1b[0m\x1b[32m'acc'\x1b[0m: \x1b[1;36m0.5\x1b[0m}",
		"{'cut': [1,\n{'acc': 0.5}",
	} {
		got, err := parse([]byte(out), []string{"acc"})
		require.NoError(t, err, out)
		require.Equal(t, objective.Numbers{"acc": 0.5}, got, out)
	}
}

func TestParseNamesTheCause(t *testing.T) {
	for out, want := range map[string]string{
		"\n":                           "nothing on standard output",
		"acc: 0.5":                     "no JSON object",
		"{'acc': 0.1}\n{'acc': nan}":   `NaN for "acc"`,
		"{'acc': 0.1}\n{'acc': 0.":     "cut off",
		`{"a": ?, "b": {"acc": 0.5}}`:  "invalid",
		`{"acc": 0,5}`:                 "invalid",
		`{'acc': None}`:                "None",
		`{'acc': '61%'}`:               "string",
		`{'acc': tensor([0.5, 0.25])}`: "[0.5 0.25]",
		`{'acc': Fraction(1, 2)}`:      "Fraction",
		`{'task': {'acc': 0.5}}`:       "task.acc",
	} {
		_, err := parse([]byte(out), []string{"acc"})
		require.ErrorContains(t, err, want, out)
	}
}
