// Package pairing has the one rule by which the vocabularies of two models are compared. Everything
// that puts a model beside its original or its teacher calls [Compare].
//
// The rule goes token by token. Two tokens are the same if they have the same text, whatever their
// ids are. Of the tokens that remain, two with the same id are one token that was renamed. A row of
// the embedding that has no token is padding, and is never paired.
//
// Both models then read the same tokens, and their predictions are normalized over the tokens that
// both have. So the KL divergence, the NLL and the top token depend only on the weights of those
// tokens. Whatever else differs between the tokenizers is named in a [Report].
package pairing
