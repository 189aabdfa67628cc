package answers

import "testing"

func TestNormalizeCalls(t *testing.T) {
	const (
		tools  = `[{"name": "stop"}, {"function": {"name": "timer", "parameters": {"properties": {"label": {"type": "string"}}}}}]`
		object = `{"label":"7","on":true}`
		timer  = `<tool_call>{"name": "timer", "arguments": {"label": "7", "on": true}}</tool_call>`
		stop   = `<tool_call>{"name": "stop", "arguments": {}}</tool_call>`
	)
	for name, c := range map[string]struct{ text, want string }{
		"normalized":    {timer + stop, timer + stop},
		"after prose":   {"I will use the timer.\n<tool_call>\n{\"arguments\": " + object + ", \"name\": \"timer\"}\n</tool_call>", timer},
		"a list":        {`[TOOL_CALLS][{"name": "timer", "parameters": ` + object + `}, {"name": "stop"}]`, timer + stop},
		"nested":        {`{"function": {"name": "timer", "arguments": "{\"label\":\"7\",\"on\":true}"}}`, timer},
		"name first":    {`[TOOL_CALLS]timer[CALL_ID]a1[ARGS]` + object, timer},
		"name in a tag": {`<function=timer>` + object + `</function>`, timer},
		"channels":      {`<|channel|>commentary to=functions.timer <|constrain|>json<|message|>` + object, timer},
		"Python":        {`[timer(label='7', on=True), stop()]`, timer + stop},
		"Gemma":         {`<|tool_call>call:timer{label:<|"|>7<|"|>,on:true}<tool_call|>`, timer},
		"FunctionGemma": {`<start_function_call>call:timer{label:<escape>7<escape>,on:true}`, timer},
		"tags":          {"<function=timer>\n<parameter=label>\n7\n</parameter>\n<parameter=on>\nTrue\n</parameter>\n</function>", timer},
		"attributes":    {`<invoke name="timer"><param name="label">7</param><param name="on">true</param></invoke>`, timer},
		"keys": {"<tool_call>timer\n<arg_key>label</arg_key><arg_value>7</arg_value><arg_key>on</arg_key><arg_value>true</arg_value>" +
			"</tool_call><tool_call>stop</tool_call>", timer + stop},
		"escapes":      {`stop(a='it\'s "é" :)', b=(1, -2.5))`, `<tool_call>{"name": "stop", "arguments": {"a": "it's \"é\" :)", "b": [1, -2.5]}}</tool_call>`},
		"no call":      {"A timer cannot do that.", "A timer cannot do that."},
		"unknown tool": {`{"name": "alarm", "arguments": {}}`, ""},
		"unknown tag":  {`<function=alarm></function>`, ""},
		"one broken":   {timer + `<tool_call>{"name": "stop", "arguments": {</tool_call>`, ""},
		"positional":   {`timer("7")`, ""},
	} {
		if got := normalize(c.text, tools); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
