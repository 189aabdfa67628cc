package publish

import (
	"context"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/app/collection"
)

// describeVocabulary puts the vocabulary that the runs will prune into the collection's name and
// README. A different vocabulary makes a different base, so that all files are rebuilt.
func (p *publication) describeVocabulary(ctx context.Context, base *collection.Base, o *export.Origin) error {
	job, err := p.recipe.Checked(p.Catalog.Home())
	if err != nil || !job.PrunesVocabulary() {
		return err
	}
	p.recipe.Give("text") // The README names only --text as calibration data.
	job.Model = p.model
	cut, err := p.Resolver.SelectTokens(ctx, job)
	if err != nil || cut.Record == nil {
		return err
	}
	base.Name += cut.Record.Suffix()
	o.Languages, o.Vocabulary = cut.Record.Languages, cut.Record.Paragraph()
	base.Vocabulary, err = cut.Digest()
	return err
}
