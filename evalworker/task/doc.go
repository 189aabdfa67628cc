// Package task reads multiple-choice questions and derives a model's answers from its likelihoods,
// without running the model. The answer is the choice with the highest likelihood per byte, given
// the question.
//
// Most prompts follow the Language Model Evaluation Harness of EleutherAI without examples,
// see [Parse]. For ARC, HellaSwag and PIQA the accuracy is the harness's acc_norm. For WinoGrande
// and MMLU, where the scored texts of a question are equally long, it is also its acc. Unlike the
// harness, this program puts no special token before the text.
package task
