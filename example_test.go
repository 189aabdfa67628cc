package paretopress_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"go.temporal.io/sdk/client"

	"github.com/paretopress/paretopress"
)

func ExampleCompress() {
	job := paretopress.Job{Model: "hf:HuggingFaceTB/SmolLM2-135M-Instruct", Size: "90MB", Quick: true}
	res, err := paretopress.Compress(context.Background(), job, paretopress.Options{
		Out:      "small",
		Progress: func(p paretopress.Progress) { log.Printf("%3.0f%% %s", 100*p.Overall, p.Step) },
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(res.Files[0].Path, res.Files[0].Bytes)
}

// With a client the job is a workflow, which the server's UI shows and other workers can join.
func ExampleCompress_workflow() {
	c, err := client.Dial(client.Options{HostPort: "localhost:7233"})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	job := paretopress.Job{Model: "model.gguf", Size: "Q3_K_M,Q4_K_M", Settings: map[string]string{"refine": "64k"}}
	res, err := paretopress.Compress(context.Background(), job, paretopress.Options{Client: c})
	fmt.Println(len(res.Files), err)
}

func ExampleSpecialize() {
	task := paretopress.Task{Model: "hf:HuggingFaceTB/SmolLM2-135M-Instruct", Examples: "requests.jsonl", Size: "10MB"}
	res, err := paretopress.Specialize(context.Background(), task, paretopress.Options{Out: "small"})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s answers %.1f %% of the test examples correctly\n", res.Selected.Path, 100*res.Selected.Accuracy)
}

func ExampleEvaluate() {
	e := paretopress.Evaluation{Model: "small.gguf", Teacher: "model.gguf", Text: "general", Windows: 16}
	score, err := paretopress.Evaluate(context.Background(), e, paretopress.Options{})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("KL %.4f ± %.4f\n", score.KL.Value, score.KL.Error)
}

func ExampleCheck() {
	results, err := paretopress.Check(context.Background(), paretopress.Checking{Original: "model.gguf", Files: []string{"small.gguf"}}, paretopress.Options{})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(results[0].Passed, results[0].Verdict)
}

func ExampleForecast() {
	job := paretopress.Job{Model: "model.gguf", Memory: 8e9, ContextLength: 16384}
	estimate, err := paretopress.Forecast(context.Background(), job, paretopress.Options{})
	if size, ok := errors.AsType[*paretopress.SizeError](err); ok {
		log.Fatalf("the model needs at least %d bytes", size.Min)
	}
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(estimate.InitialFile, estimate.DiskBytes)
}
