package model

// denseBlock is a block of attention and an MLP.
func denseBlock(c Config, b int) []Branch { return []Branch{c.attention(b), c.mlp(b)} }

// newBranch returns a branch with its norms, but without modules.
func (c Config) newBranch(b int, sub Sub) Branch {
	br := Branch{Name: c.SubBlock(b, sub), Block: b, Sub: sub, Norm: c.name(b, ggmlNorms[sub])}
	if c.NormAfter {
		br.After = c.name(b, ggmlAfter[sub])
	}
	return br
}

// attention describes the attention of a block.
func (c Config) attention(b int) Branch {
	br, roles := c.newBranch(b, Attention), c.Roles(Attention)
	if c.QKNorm {
		br.QNorm, br.KNorm = c.name(b, "attn_q_norm"), c.name(b, "attn_k_norm")
	}
	if from := c.keysFrom(b); from != b {
		br.KeysFrom, br.KNorm, roles = c.SubBlock(from, Attention), "", []Role{Q, O}
	} else if c.KeysAreValues && c.Window(b) == 0 {
		roles = []Role{Q, K, O}
	}
	c.HeadDim = c.HeadDimOf(b)
	c.addModules(&br, roles, "", c.Width(b))
	if c.GatedAttention {
		br.Modules[0].Rows *= 2
	}
	return br
}

// keysFrom returns the block whose keys and values a block's attention reads: the block itself, or
// the last one with the same window that has its own. It returns -1 if there is none.
func (c Config) keysFrom(b int) int {
	from := min(b, c.Layers-c.SharedKVLayers-1)
	for from >= 0 && c.Window(from) != c.Window(b) {
		from--
	}
	return from
}

// mlp describes the MLP of a block.
func (c Config) mlp(b int) Branch {
	br := c.newBranch(b, MLP)
	c.addModules(&br, c.Roles(MLP), "", c.Width(b))
	return br
}

// addModules adds the usual module of each role to a branch. Their GGUF names end in suffix.
func (c Config) addModules(br *Branch, roles []Role, suffix string, w Width) {
	for _, role := range roles {
		rows, cols := c.Shape(role, w)
		part := ggmlRoles[role]
		if role == GateUp { // GGUF has no name of its own for this matrix.
			part = ggmlRoles[Up]
		}
		c.addModule(br, part+suffix, role, rows, cols)
	}
}

// addModule adds a module to a branch by its GGUF name, and returns it. It shares the input of the
// module before it, unless one of the two is a last one.
func (c Config) addModule(br *Branch, part string, role Role, rows, cols int) *Module {
	name, tensor := c.unit(br.Block, part), ggml.of(br.Block, part)+weightSuffix
	m := Module{Name: name, Tensor: tensor, Part: br.Name, Input: name, Block: br.Block, Role: role, Rows: rows, Cols: cols, Count: 1}
	if n := len(br.Modules); n > 0 && !role.Last() && !br.Modules[n-1].Last() {
		m.Input = br.Modules[n-1].Input
	}
	br.Modules = append(br.Modules, m)
	return &br.Modules[len(br.Modules)-1]
}
