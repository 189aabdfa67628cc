package workflows_test

import (
	"context"
	"log"

	"go.temporal.io/sdk/client"

	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// A program hands a whole job to workers that have a store.
func ExampleCompress_submission() {
	ctx := context.Background()
	c, err := client.DialContext(ctx, client.Options{HostPort: "box:7233"})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	job := payload.Submission{Job: map[string]any{"model": "hf:owner/name", "size": "4.5GB"}, Team: "search"}
	run, err := c.ExecuteWorkflow(ctx, client.StartWorkflowOptions{ID: "name-4.5GB", TaskQueue: workflows.WorkflowQueue}, workflows.WorkflowCompress, job)
	var result payload.RunResult
	if err == nil {
		err = run.Get(ctx, &result)
	}
	log.Println(result.Report.Front, err) // paretopress export name-4.5GB best brings the file
}
