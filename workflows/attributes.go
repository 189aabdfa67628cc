package workflows

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/operatorservice/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
)

// Attributes returns the search attributes of this package with their types, for a server that
// registers them when it makes its namespace.
func Attributes() map[string]enumspb.IndexedValueType {
	return map[string]enumspb.IndexedValueType{
		AttributeModel.GetName():      AttributeModel.GetValueType(),
		AttributePhase.GetName():      AttributePhase.GetValueType(),
		AttributeGeneration.GetName(): AttributeGeneration.GetValueType(),
		AttributeBest.GetName():       AttributeBest.GetValueType(),
		AttributeTeam.GetName():       AttributeTeam.GetValueType(),
	}
}

// RegisterAttributes adds the search attributes of this package to a namespace that lacks them, and
// waits until the server takes them. Where it fails (the caller may not be allowed to), runs must
// be started with RunInput.Attributes false.
func RegisterAttributes(ctx context.Context, c client.Client, namespace string) error {
	op := c.OperatorService()
	have, err := op.ListSearchAttributes(ctx, &operatorservice.ListSearchAttributesRequest{Namespace: namespace})
	if err != nil {
		if queryAttributes(ctx, c, namespace) == nil { // Temporal Cloud has no such service, but tools of its own
			return nil
		}
		return fmt.Errorf("workflows: search attributes of namespace %s: %w", namespace, err)
	}
	missing := Attributes()
	maps.DeleteFunc(missing, func(name string, _ enumspb.IndexedValueType) bool {
		_, ok := have.GetCustomAttributes()[name]
		return ok
	})
	if len(missing) == 0 {
		return nil
	}
	_, err = op.AddSearchAttributes(ctx, &operatorservice.AddSearchAttributesRequest{Namespace: namespace, SearchAttributes: missing})
	if err == nil || errors.As(err, new(*serviceerror.AlreadyExists)) {
		err = awaitAttributes(ctx, c, namespace)
	}
	if err != nil {
		return fmt.Errorf("workflows: search attributes of namespace %s: %w", namespace, err)
	}
	return nil
}

// queryAttributes returns an error unless a namespace takes a query for all search attributes of
// this package.
func queryAttributes(ctx context.Context, c client.Client, namespace string) error {
	query := fmt.Sprintf("%s = 'none' AND %s = 'none' AND %s = 0 AND %s = 0 AND %s = 'none'", AttributeModel.GetName(), AttributePhase.GetName(), AttributeGeneration.GetName(), AttributeBest.GetName(), AttributeTeam.GetName())
	_, err := c.CountWorkflow(ctx, &workflowservice.CountWorkflowExecutionsRequest{Namespace: namespace, Query: query})
	return err
}

// Times of [awaitAttributes].
const (
	// attributesRefresh is how often each service of a Temporal server reads the namespaces anew,
	// unless it is configured otherwise (system.namespaceCacheRefreshInterval).
	attributesRefresh = 2 * time.Second
	attributesTimeout = 5 * attributesRefresh
)

// awaitAttributes waits until the search attributes of this package, which have just been added to
// a namespace, can be set. Until then the server refuses workflows that have them.
func awaitAttributes(ctx context.Context, c client.Client, namespace string) error {
	ctx, cancel := context.WithTimeout(ctx, attributesTimeout)
	defer cancel()
	for {
		err := queryAttributes(ctx, c, namespace)
		pause := attributesRefresh / 10
		if err == nil {
			pause = attributesRefresh // the services that have not answered read the namespaces meanwhile
		}
		select {
		case <-ctx.Done():
			return cmp.Or(err, ctx.Err())
		case <-time.After(pause):
		}
		if err == nil {
			return nil
		}
	}
}
