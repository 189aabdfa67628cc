#!/usr/bin/env python3
"""Simulates how long several workers take for the initial file, from measured times and sizes of its activities.

    python simulate_workers.py [--threads 8] [--gigabits 10]

The schedule is that of the workflow: a pipeline with one task for each block, four tasks for the KL costs, one
quantization task for each block with the head first, and one task that writes the file. All data passes through one
store, whose link carries one transfer at a time in each direction. Every worker is assumed to have the model already,
and to scale perfectly with its threads. A single worker needs no network.

The defaults describe a model of 27 billion parameters; docs/explanation/architecture.md says how they were measured.
"""

import argparse
import collections
import dataclasses
import heapq
import itertools
from collections.abc import Iterator

WINDOWS = 32
COST_TASKS = 4
BATCHES_PER_WORKER = 4
POLL_SECONDS = 0.25  # A block asks the store for its hidden states every half second.

Task = Iterator[float]  # It yields the seconds until it goes on.


@dataclasses.dataclass
class Model:
    """Times are CPU seconds of one thread, and sizes are megabytes."""

    blocks: int = 74
    prepare_seconds: float = 390
    pass_seconds: float = 198  # for all windows in one block, with the Gram matrices
    samples_seconds: float = 22  # to reduce a block's statistics and to quantize its sampled rows
    costs_seconds: float = 3920  # for the whole model
    block_seconds: float = 110  # to quantize a block
    head_seconds: float = 810  # to quantize the embeddings and the head
    write_seconds: float = 600
    states_megabytes: float = 336  # of all windows between two blocks
    statistics_megabytes: float = 97  # of a block
    block_megabytes: float = 209  # quantized
    head_megabytes: float = 1750


class Pool:
    """Workers and the link of their store, on a simulated clock."""

    def __init__(self, workers: int, threads: int, gigabits: float) -> None:
        self.workers, self.threads, self.gigabits = workers, threads, gigabits
        self.now = 0.0
        self.link_free = {"up": 0.0, "down": 0.0}

    def compute(self, seconds: float) -> Task:
        yield seconds / self.threads

    def transfer(self, direction: str, megabytes: float) -> Task:
        if self.workers > 1:
            self.link_free[direction] = max(self.now, self.link_free[direction]) + megabytes / (125 * self.gigabits)
            yield self.link_free[direction] - self.now

    def run(self, tasks: list[Task]) -> float:
        """Gives the tasks to free workers in order, and returns the seconds until all have ended."""
        began, waiting, order = self.now, collections.deque(tasks), itertools.count()
        running = [(self.now, next(order), waiting.popleft()) for _ in range(min(self.workers, len(tasks)))]
        while running:
            self.now, _, task = heapq.heappop(running)
            seconds = next(task, None)
            if seconds is not None:
                heapq.heappush(running, (self.now + seconds, next(order), task))
            elif waiting:
                heapq.heappush(running, (self.now, next(order), waiting.popleft()))
        return self.now - began


def stages(model: Model, pool: Pool) -> list[float]:
    """Returns the seconds of calibration, of the KL costs, of quantization, and of the work on one machine."""
    batches = min(WINDOWS, BATCHES_PER_WORKER * pool.workers)
    sent = [0] * model.blocks

    def calibrate(block: int) -> Task:
        for batch in range(batches):
            if block > 0:
                while sent[block - 1] <= batch:
                    yield POLL_SECONDS
                yield from pool.transfer("down", model.states_megabytes / batches)
            yield from pool.compute(model.pass_seconds / batches)
            yield from pool.transfer("up", model.states_megabytes / batches)
            sent[block] += 1
        yield from pool.compute(model.samples_seconds)
        yield from pool.transfer("up", model.statistics_megabytes)

    def quantize(seconds: float, megabytes: float) -> Task:
        yield from pool.transfer("down", model.statistics_megabytes)
        yield from pool.compute(seconds)
        yield from pool.transfer("up", megabytes)

    def write() -> Task:
        yield from pool.transfer("down", model.blocks * model.block_megabytes + model.head_megabytes)
        yield from pool.compute(model.prepare_seconds + model.write_seconds)

    blocks = [quantize(model.block_seconds, model.block_megabytes) for _ in range(model.blocks)]
    return [
        pool.run([calibrate(block) for block in range(model.blocks)]),
        pool.run([pool.compute(model.costs_seconds / COST_TASKS) for _ in range(COST_TASKS)]),
        pool.run([quantize(model.head_seconds, model.head_megabytes), *blocks]),
        pool.run([write()]),
    ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--workers", type=int, nargs="+", default=[1, 2, 8, 32])
    parser.add_argument("--threads", type=int, default=1, help="of each worker")
    parser.add_argument("--gigabits", type=float, default=1, help="speed of the store's link, per second")
    fields = dataclasses.fields(Model)
    for field in fields:
        kind = int if field.name == "blocks" else float
        parser.add_argument("--" + field.name.replace("_", "-"), type=kind, default=field.default)
    args = parser.parse_args()
    model = Model(**{field.name: getattr(args, field.name) for field in fields})
    alone = sum(stages(model, Pool(1, args.threads, args.gigabits)))
    print("| Workers | Calibration | KL costs | Quantization | Preparing and writing | Total minutes | Speedup |")
    print("|---" * 7 + "|")
    for workers in args.workers:
        seconds = stages(model, Pool(workers, args.threads, args.gigabits))
        minutes = " | ".join(f"{s / 60:.1f}" for s in [*seconds, sum(seconds)])
        print(f"| {workers} | {minutes} | {alone / sum(seconds):.2f} |")


if __name__ == "__main__":
    main()
