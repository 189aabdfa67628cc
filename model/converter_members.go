package model

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// idleMember matches the members of config.json that do not change what a model predicts for a
// text: those for training, for the interface of transformers, for special tokens, pictures and
// sound, and the notes of programs that have saved the model.
var idleMember = regexp.MustCompile(`^_|^(output_router|output_attentions|output_hidden|return|use_cache|cache|unsloth|vision|video|image|audio|id2|label2|mtp_use|language_model_only)` +
	`|dtype$|_version$|_token_(id|index)$|dropout$|^initializer_range$|^router_(aux|jitter)|^(quantization|is_causal|problem_type|auto_map|model_name|chunk_size_feed_forward)$`)

// checkMembers names the members of config.json that nothing has read and that are not switched
// off. transformers ignores them too, so they get a warning, unless the folder asks for code of its
// own, which may compute something else by them.
func (v *converter) checkMembers() {
	var all map[string]json.RawMessage
	_ = json.Unmarshal(v.settings, &all) // read has reported it
	unknown := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool {
		return v.members[name] || idleMember.MatchString(name) || slices.Contains([]string{"null", "false", "0", "0.0", "[]", "{}", `""`}, string(all[name]))
	})
	switch names := strings.Join(unknown, ", "); {
	case len(unknown) == 0:
	case strings.Contains(string(all["auto_map"]), "AutoModel"):
		v.fail(advise(fault.Unsupported("%s in config.json, a setting for the model's custom code "+
			"(auto_map), which architecture %s of llama.cpp does not implement", names, v.family.gguf),
			"remove auto_map from config.json if the model does not need its code"))
	default:
		v.lost = append(v.lost, fmt.Sprintf("config.json has %s, which architecture %s does not know and which is left out: if "+
			"that changes what the model computes, the file will behave differently from the original", names, v.json.ModelType))
	}
}
