package tokenizer

import (
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// TemplateFolder holds chat templates beside chat_template.jinja, each in the file NAME.jinja.
const TemplateFolder = "additional_chat_templates"

const templateFile = "chat_template.jinja"

// processorFiles can hold chat templates that transformers gives only to a processor, the object
// that combines a tokenizer with a vision encoder's preprocessing.
var processorFiles = []string{"chat_template.json", "processor_config.json"}

// templates are the chat templates of one file. Only those two fields of the vocabulary are set.
type templates struct {
	Vocabulary
	file string
}

func (t *templates) empty() bool { return t.ChatTemplate == "" && t.ChatTemplates == nil }

// readTemplates takes the chat templates from the first file that has some, and reports the later
// files that have a different one.
func (c *combined) readTemplates() (err error) {
	if c.templates, err = c.readJinja(); err != nil {
		return err
	}
	for _, file := range append([]string{configFile}, processorFiles...) {
		other, err := c.readTemplateMember(file)
		switch {
		case c.templates.empty() && err != nil:
			return err
		case c.templates.empty():
			c.templates = other
		case other.ChatTemplate != "" && strings.TrimSpace(other.ChatTemplate) != strings.TrimSpace(c.templates.ChatTemplate):
			c.warn("%s and %s have different chat templates; that of %[1]s is used, as by AutoTokenizer in transformers: "+
				"if the other is right, put it into %[3]s", c.templates.file, file, templateFile)
		}
	}
	if c.templates.empty() && c.source == TekkenFile {
		c.warn("%s holds no chat template, so runtimes cannot format a chat for this model or its exports: put "+
			"the model's template into %s", TekkenFile, templateFile)
	}
	return nil
}

// readJinja reads chat_template.jinja and the files in [TemplateFolder].
func (c *combined) readJinja() (templates, error) {
	t := templates{file: templateFile}
	files := []string{templateFile}
	if c.Glob != nil {
		files = append(files, c.Glob(TemplateFolder+"/*.jinja")...)
	}
	for i, file := range files {
		data, err := c.read(file)
		if err != nil {
			return t, err
		}
		name := "default"
		if i > 0 {
			name = strings.TrimSuffix(path.Base(file), ".jinja")
		}
		// Python reads text files so, and Git on Windows may have changed the line ends.
		t.addTemplate(name, strings.ReplaceAll(string(data), "\r\n", "\n"))
	}
	return t, nil
}

// readTemplateMember reads the member chat_template of a JSON file: one template, or several with
// names as a list or an object.
func (c *combined) readTemplateMember(file string) (templates, error) {
	t := templates{file: file}
	members, err := c.settings(file)
	raw := members["chat_template"]
	if err != nil || raw == nil || json.Unmarshal(raw, &t.ChatTemplate) == nil {
		return t, err
	}
	var named map[string]string
	var list []struct {
		Name     string `json:"name"`
		Template string `json:"template"`
	}
	if json.Unmarshal(raw, &named) != nil && json.Unmarshal(raw, &list) != nil {
		return t, inFile(file, fault.Malformed("chat_template is neither a string nor a list of named templates"))
	}
	for name, text := range named {
		t.addTemplate(name, text)
	}
	for _, n := range list {
		t.addTemplate(n.Name, n.Template)
	}
	return t, nil
}

// defineTokens puts a definition before a template for each special token that it uses by its key,
// such as pad_token. transformers gives a template all of them, and llama.cpp only BOS and EOS.
func (c *combined) defineTokens(template string) string {
	for _, key := range slices.Sorted(maps.Keys(c.names)) {
		definition := fmt.Sprintf("{%% set %s = %q %%}\n", key, c.names[key])
		if key == "bos_token" || key == "eos_token" || strings.Contains(template, definition) {
			continue
		}
		if slices.Contains(identifier.FindAllString(template, -1), key) {
			template = definition + template
		}
	}
	return template
}

var identifier = regexp.MustCompile(`[A-Za-z_]\w*`)

// mention reports whether any of the templates contains a text.
func (t *templates) mention(text string) bool {
	for _, template := range t.ChatTemplates {
		if strings.Contains(template, text) {
			return true
		}
	}
	return strings.Contains(t.ChatTemplate, text)
}
