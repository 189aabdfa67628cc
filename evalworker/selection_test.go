package evalworker

import (
	"maps"
	"testing"

	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
)

// TestSelection checks the generations and the survivors that are read from the log of an evolution.
func TestSelection(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.Folder(t), func(j *jobs.Run) {
		j.Generations, j.Offspring, j.Survivors, j.StageTokens = 2, 2, []int{1}, []int{32}
	})
	runtest.Run(t, folder, Options{})
	page, err := results.ReadPage(folder)
	if err == nil {
		err = results.AddSelection(folder, page.Trials)
	}
	if err != nil {
		t.Fatal(err)
	}
	generations, survivors := map[int]int{}, map[int]int{} // by step
	for _, trial := range page.Trials {
		if generations[trial.Step] = trial.Selection.Generation; trial.Selection.Survivor && trial.Step > 0 {
			survivors[trial.Step]++
		}
	}
	// Step 0 chooses the first parent.
	if !maps.Equal(generations, map[int]int{0: 0, 1: 0, 2: 1}) || !maps.Equal(survivors, map[int]int{1: 1, 2: 1}) {
		t.Errorf("generations %v, survivors %v", generations, survivors)
	}
}
