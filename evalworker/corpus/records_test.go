package corpus

import (
	"bytes"
	"compress/gzip"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

// TestRecords lists the forms in which people have instructions and texts in JSON.
func TestRecords(t *testing.T) {
	exchange := func(texts ...string) []Message {
		var all []Message
		for i, text := range texts {
			all = append(all, Message{Role: [2]string{RoleUser, RoleAssistant}[i%2], Content: text})
		}
		return all
	}
	system := []Message{{Role: RoleSystem, Content: "s"}}
	for name, c := range map[string]struct {
		data string
		want Record
	}{
		"text":                 {`{"text": "a\nb", "meta": {"source": 1}}`, Record{Text: "a\nb"}},
		"text of Alpaca":       {`{"instruction": "a", "input": "", "output": "b", "text": "a b"}`, Record{Text: "a b"}},
		"prompt":               {`{"prompt": "a", "completion": "b"}`, Record{Messages: exchange("a", "b")}},
		"prompts of TRL":       {`{"prompt": [{"role": "user", "content": "a"}], "completion": [{"role": "assistant", "content": "b"}]}`, Record{Messages: exchange("a", "b")}},
		"Alpaca":               {`{"instruction": "a", "input": "c", "output": "b"}`, Record{Messages: exchange("a\n\nc", "b")}},
		"Alpaca without input": {`{"instruction": "a", "input": null, "output": "b"}`, Record{Messages: exchange("a", "b")}},
		"Dolly":                {`{"instruction": "a", "context": "c", "response": "b", "category": "qa"}`, Record{Messages: exchange("a\n\nc", "b")}},
		"OpenAI":               {`{"messages": [{"role": "user", "content": "a"}, {"role": "assistant", "content": "b"}]}`, Record{Messages: exchange("a", "b")}},
		"content in parts":     {`{"messages": [{"role": "user", "content": [{"type": "text", "text": "a"}, {"type": "text", "text": "c"}]}, {"role": "assistant", "content": "b"}]}`, Record{Messages: exchange("ac", "b")}},
		"system of ShareGPT":   {`{"conversations": [{"from": "human", "value": "a"}, {"from": "gpt", "value": "b"}], "system": "s"}`, Record{Messages: append(system, exchange("a", "b")...)}},
		"its own system":       {`{"system_prompt": "t", "messages": [{"role": "system", "content": "s"}, {"role": "user", "content": "a"}, {"role": "assistant", "content": "b"}]}`, Record{Messages: append(system, exchange("a", "b")...)}},
		"history of Alpaca":    {`{"instruction": "e", "input": "", "output": "f", "system": "s", "history": [["a", "b"], ["c", "d"]]}`, Record{Messages: append(system, exchange("a", "b", "c", "d", "e", "f")...)}},
		"empty beside":         {`{"instruction": "a", "output": "b", "system": "", "history": [], "images": null}`, Record{Messages: exchange("a", "b")}},
		"a cell from Python":   {`{"instruction": "a \"NaN", "input": NaN, "output": "b", "score": -Infinity}`, Record{Messages: exchange("a \"NaN", "b")}},
		"no answer":            {`{"instruction": "a", "output": NaN}`, Record{}},
		"ShareGPT":             {`{"id": "1", "conversations": [{"from": "human", "value": "a"}, {"from": "gpt", "value": "b"}]}`, Record{Messages: exchange("a", "b")}},
	} {
		for form, data := range map[string]string{"lines": c.data + "\n\n" + c.data + "\r\n", "list": "[" + c.data + ",\n" + c.data + "]", "objects": strings.ReplaceAll(c.data, ", \"", ",\n \"") + "\n" + c.data} {
			got, err := Records("x", []byte(data))
			if err != nil || len(got) != 2 {
				t.Errorf("%s, %s: %v, %v", name, form, got, err)
				continue
			}
			for _, r := range got {
				if r.Place = ""; !reflect.DeepEqual(r, c.want) {
					t.Errorf("%s, %s: %+v, want %+v", name, form, r, c.want)
				}
			}
		}
	}
	const calls = `{"tools": "[{\"name\": \"f\"}]", "messages": [{"role": "user", "content": "a", "name": null}, {"role": "assistant", "content": null, "tool_calls": [{"z": 1, "a": 2}]}]}`
	want := []Message{{Role: RoleUser, Content: "a", Tools: `[{"name": "f"}]`}, {Role: RoleAssistant, Fields: `{"tool_calls":[{"z": 1, "a": 2}]}`}}
	if got, err := Records("x", []byte(calls)); err != nil || !reflect.DeepEqual(got[0].Messages, want) {
		t.Errorf("calls of tools: %+v, %v", got, err)
	}
	if got, err := AsText.Records("x", []byte(calls)); err != nil || !reflect.DeepEqual(got[0].Messages, []Message{{Role: RoleUser, Content: "a"}, {Role: RoleAssistant}}) {
		t.Errorf("calls of tools, for a job of an earlier version: %+v, %v", got, err)
	}
	const thinking = `{"messages": [{"role": "user", "content": "a"}], "system": "s", "chat_template_kwargs": {"enable_thinking": false}}`
	if got, err := Records("x", []byte(thinking)); err != nil || got[0].Messages[0].Settings != `{"enable_thinking": false}` {
		t.Errorf("settings of the template: %+v, %v", got, err)
	}
	const beside = `{"instruction": "a", "output": "b", "system": "s", "history": [["c", "d"]], "tools": [{"name": "f"}]}`
	if got, err := AsTurns.Records("x", []byte(beside)); err != nil || !reflect.DeepEqual(got[0].Messages, exchange("a", "b")) {
		t.Errorf("a system prompt and earlier turns, for a job of an earlier version: %+v, %v", got, err)
	}
	if got, err := Records("x", []byte(beside)); err != nil || got[0].Messages[0].Tools == "" {
		t.Errorf("tools beside an instruction: %+v, %v", got, err)
	}
	commented := "```jsonl\n// of today\n{\"text\": \"a\"}\n# more\n{\"text\": \"b\"}\n```\n"
	if got, err := Records("x.jsonl", []byte(commented)); err != nil || len(got) != 2 || got[1].Place != "x.jsonl:5" {
		t.Errorf("comments, and a block of Markdown: %+v, %v", got, err)
	}
	if _, err := Records("x.md", []byte(commented)); !errors.As(err, &ErrProse{}) {
		t.Errorf("a text in Markdown is taken for JSON: %v", err)
	}
	for data, want := range map[string]string{
		`{"question": "a", "answer": "b"}`:                                     "x:1: no known fields among answer, question",
		`{"text": ["a"]}`:                                                      "x:1: text: want a string",
		"{\"text\": \"a\"}\n{\"text\"":                                         "x:2: not a line of JSON",
		`{"messages": [{"content": "a"}]}`:                                     "message 1 has no role",
		`{"instruction": "a", "output": "b", "history": "c"}`:                  "history: want a list of questions",
		`{"instruction": "a", "output": "b", "history": [["c"]]}`:              "turn 1 has 1 texts",
		`{"instruction": "<image>?", "output": "b", "images": ["c.png"]}`:      "images: the conversation has content other than text",
		`{"messages": [{"role": "user", "content": "a"}], "chosen": "b"}`:      "chosen: the answer is stored apart",
		`{"messages": []}`:                                                     "messages: it is empty",
		"\n[{\"text\": \"a\"},\n]":                                             "x:3: not a JSON list: invalid character ']'",
		`[{"text": "a"}, 3]`:                                                   "x, element 2",
		`{"messages": [{"role": "user", "content": [{"type": "image_url"}]}]}`: `a part of type "image_url"`,
	} {
		if _, err := Records("x", []byte(data)); err == nil || !strings.Contains(err.Error(), want) || errors.As(err, &ErrProse{}) {
			t.Errorf("%s: %v, want %q", data, err, want)
		}
	}
	for _, text := range []string{"", "Once upon a time", "[1] Introduction\nText.", "{ int x; }\n", `["Hello", she said.`, "[link](x) and more"} {
		if _, err := Records("x", []byte(text)); !errors.As(err, &ErrProse{}) {
			t.Errorf("%q is taken for JSON: %v", text, err)
		}
	}
}

// TestReadForms reads one text as people have it in files.
func TestReadForms(t *testing.T) {
	const text = "Été\nà Paris\n"
	var gz bytes.Buffer
	w := gzip.NewWriter(&gz)
	_, err := w.Write([]byte(text))
	if err = errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	dir := folder(t, map[string]string{
		"utf8.txt": text, "bom.txt": "\ufeff" + text, "windows.txt": strings.ReplaceAll(text, "\n", "\r\n"), "packed.txt.gz": gz.String(),
		"utf16.txt":  "\xff\xfe\xc9\x00t\x00\xe9\x00\n\x00\xe0\x00 \x00P\x00a\x00r\x00i\x00s\x00\n\x00",
		"latin1.txt": "\xc9t\xe9\n", "broken.jsonl": "{\"text\": \"a\"", "fields.jsonl": "{\"a\": 1}\n{\"b\": 1}\n",
	})
	for _, name := range []string{"utf8.txt", "bom.txt", "windows.txt", "packed.txt.gz", "utf16.txt"} {
		s, err := Read(filepath.Join(dir, name), "")
		if err != nil || string(s.Data) != text {
			t.Errorf("%s: %q, %v", name, s.Data, err)
		}
	}
	for name, want := range map[string]string{"latin1.txt": "Latin-1", "broken.jsonl": "broken.jsonl:1: not a line of JSON", "fields.jsonl": "no known fields among a"} {
		if _, err := Read(filepath.Join(dir, name), ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
	}
	old, err := AsBytes.Read(filepath.Join(dir, "bom.txt"), "")
	if err != nil || string(old.Data) != "\ufeff"+text {
		t.Errorf("a run that began before texts were decoded reads %q, %v", old.Data, err)
	}
	if now, err := Read(filepath.Join(dir, "bom.txt"), old.Digest); err != nil {
		t.Errorf("the digest is not that of the file: %v, %v", now.Digest, err)
	}
}

// TestMixedFolder reads texts, JSON and the settings of a program in one folder.
func TestMixedFolder(t *testing.T) {
	dir := folder(t, map[string]string{"a.txt": "one", "b.jsonl": "{\"text\": \"two\"}\n{\"prompt\": \"three\", \"completion\": \"four\"}\n", "c/package.json": "{\n \"name\": \"five\"\n}\n"})
	s, err := Read(dir, "")
	if err != nil || !s.JSON() {
		t.Fatal(err, s.JSON())
	}
	text, all := s.beginning(nil, -1)
	if want := "one\ntwo\nthree\n\nfour\n{\n \"name\": \"five\"\n}\n"; err != nil || !all || string(text) != want {
		t.Errorf("%q, %v, want %q", text, err, want)
	}
}

// TestLinks follows links as in the hub's cache and beside a store, each file once.
func TestLinks(t *testing.T) {
	dir := folder(t, map[string]string{"store/one.txt": "one\n", "store/two.txt": "two\n", "mixed/one.txt": "one\n", "links/.keep": "", "loop/a.txt": "a\n", "twice/one.txt": "one\n"})
	for link, to := range map[string]string{
		"links/one.txt": "../store/one.txt", "links/two.txt": "../store/two.txt", "mixed/two.txt": "../store/two.txt", "folder": "store", "loop/b": ".", "loop/c": "../loop", "twice/two.txt": "one.txt", "lost.txt": "nothing",
	} {
		if err := os.Symlink(to, filepath.Join(dir, link)); err != nil {
			t.Skip(err)
		}
	}
	for name, want := range map[string]string{"store": "one\ntwo\n", "links": "one\ntwo\n", "links/*.txt": "one\ntwo\n", "folder": "one\ntwo\n", "mixed": "one\ntwo\n", "loop": "a\n", "twice": "one\n", "links/two.txt": "two\n"} {
		if s, err := Read(filepath.Join(dir, name), ""); err != nil || string(s.Data) != want {
			t.Errorf("%s: %q, %v, want %q", name, s.Data, err, want)
		}
	}
	if _, err := Read(dir, ""); err == nil || !strings.Contains(err.Error(), "lost.txt is a broken symbolic link") {
		t.Errorf("a link to nothing: %v", err)
	}
	if s, err := AsBytes.Read(filepath.Join(dir, "mixed"), ""); err != nil || string(s.Data) != "one\n" {
		t.Errorf("a run that began before links were followed: %q, %v", s.Data, err)
	}
}

// TestMessengerExport: a chat between people keeps its words in another field, which must not be
// lost.
func TestMessengerExport(t *testing.T) {
	_, err := Records("chat.json", []byte(`{"messages": [{"id": 1, "from": "Anna", "text": "See you at nine"}]}`))
	if err == nil || !strings.Contains(err.Error(), "message 1 has the key text, want content") {
		t.Errorf("%v", err)
	}
}
