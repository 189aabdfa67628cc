"""Scores the classic methods that task models are compared with.

usage: classic_tasks.py TRAIN.jsonl TEST.jsonl

Each line has a "prompt" and a "completion". Labels are predicted by a linear SVM on TF-IDF features.
If the completions are JSON objects, the SVM predicts their "intent", and a CRF for each intent tags
the other values in the prompt. The script needs scikit-learn and sklearn-crfsuite.
"""

import json
import re
import sys

from sklearn.feature_extraction.text import TfidfVectorizer
from sklearn.pipeline import Pipeline, make_pipeline
from sklearn.svm import LinearSVC
from sklearn_crfsuite import CRF

WORD = re.compile(r"\w+|[^\w\s]")
Example = tuple[str, dict[str, str]]


def read(path: str) -> list[Example]:
    examples = []
    with open(path, encoding="utf-8") as lines:
        for row in map(json.loads, lines):
            answer = row["completion"]
            examples.append((row["prompt"], json.loads(answer) if answer.startswith("{") else {"intent": answer}))
    return examples


def features(text: str) -> list[list[str]]:
    words = ["<", "<", *WORD.findall(text), ">", ">"]
    shapes = [f"{w.istitle()}{w.isupper()}{w.isdigit()}" for w in words]
    return [
        [f"{d}={words[i + d].lower()}" for d in range(-2, 3)]
        + [f"{d}:{shapes[i + d]}" for d in range(-1, 2)]
        + [f"end={words[i][-3:]}", f"begin={words[i][:3]}", f"before={words[i - 2]} {words[i - 1]}".lower()]
        for i in range(2, len(words) - 2)
    ]


def tags(text: str, answer: dict[str, str]) -> list[str]:
    """Marks each word as the beginning of a value (B), inside one (I) or outside all (O)."""
    at: dict[int, str] = {}
    for key, value in answer.items():
        found = re.search(rf"(?<!\w){re.escape(value)}(?!\w)", text)
        if found and key != "intent":
            for i in range(*found.span()):
                at.setdefault(i, ("B" if i == found.start() else "I") + key)
    return [at.get(word.start(), "O") for word in WORD.finditer(text)]


def predict(text: str, classifier: Pipeline, taggers: dict[str, CRF]) -> dict[str, str]:
    intent = classifier.predict([text])[0]
    answer, start = {"intent": intent}, 0
    if intent in taggers:
        for word, tag in zip(WORD.finditer(text), taggers[intent].predict_single(features(text))):
            if tag[0] == "B":
                start = word.start()
            if tag != "O":
                answer[tag[1:]] = text[start : word.end()]
    return answer


def main() -> None:
    train, test = read(sys.argv[1]), read(sys.argv[2])
    classifier = make_pipeline(TfidfVectorizer(ngram_range=(1, 2), min_df=2, sublinear_tf=True), LinearSVC())
    classifier.fit([text for text, _ in train], [answer["intent"] for _, answer in train])
    taggers = {}
    for intent in {answer["intent"] for _, answer in train if len(answer) > 1}:
        rows = [(text, answer) for text, answer in train if answer["intent"] == intent]
        tagger = CRF(c1=0.05, c2=0.05, max_iterations=60)
        taggers[intent] = tagger.fit([features(text) for text, _ in rows], [tags(*row) for row in rows])
    right = sum(predict(text, classifier, taggers) == answer for text, answer in test)
    print(f"{right / len(test):.1%} of {len(test)} answers are correct")


if __name__ == "__main__":
    main()
