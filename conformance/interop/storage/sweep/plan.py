# SPDX-License-Identifier: Apache-2.0
"""Which trials to run."""

import itertools
import random
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from storage.sweep.fault import Ending, Error, Extent, Fault, Operation
from storage.sweep.trial import Outcome, Trial
from storage.sweep.workloads import WORKLOADS

# The operations of each workload in a run without a fault.
Census = Mapping[str, Sequence[Operation]]
ERROR_WEIGHTS = {Error.EIO: 4, Error.ENOSPC: 2, Error.EACCES: 2, Error.ENOENT: 3, Error.NO_BYTES: 1, Error.NO_INODES: 1, Error.UNMOUNTED: 1}


def unreached(control: Outcome) -> list[str]:
    """The operations that a workload exists for, and that its run without a fault lacks."""
    made = {f"{operation.step}:{operation.kind}:{operation.file}" for operation in control.operations}
    return [wanted for wanted in WORKLOADS[control.trial.workload].reaches if not any(wanted in name for name in made)]


class Variants(NamedTuple):
    errors: Sequence[Error]
    extents: Sequence[Extent]
    endings: Sequence[Ending]

    def faults(self, operation: Operation, error: Error) -> list[Fault]:
        if not error.applies_to(operation.kind, operation.file):
            return []
        # At its first start a broker cannot know the mount point from the volume, and `data recover` gives missing files up.
        if error == Error.UNMOUNTED and (operation.step == "first-start" or operation.node == "recover"):
            return []
        extents = self.extents if error.number else [Extent.DIRECTORY]
        # The model of the page cache does not follow an unmounted directory.
        endings = [ending for ending in self.endings if not (ending.loses_power and error == Error.UNMOUNTED)]
        return [Fault(operation, error, extent, ending) for extent in extents for ending in endings]


def every_operation(census: Census, variants: Variants) -> Iterator[Trial]:
    for workload, operations in census.items():
        for operation, error in itertools.product(operations, variants.errors):
            yield from (Trial(workload, fault) for fault in variants.faults(operation, error))


def sample(census: Census, variants: Variants, seed: int) -> Iterator[Trial]:
    """Without end, unless no operation can have any of the variants."""
    source = random.Random(seed)
    candidates = {(workload, error): [operation for operation in sorted(operations) if variants.faults(operation, error)]
                  for workload, operations in census.items() for error in variants.errors}
    choices = [choice for choice, operations in candidates.items() if operations]
    while choices:
        [(workload, error)] = source.choices(choices, [ERROR_WEIGHTS[error] for _, error in choices])
        yield Trial(workload, source.choice(variants.faults(draw(source, candidates[workload, error]), error)))


def draw(source: random.Random, operations: Sequence[Operation]) -> Operation:
    """Chooses one part of the name after the other, or most draws would be the many `stat` calls of a start."""
    for part in ["file", "kind", "node", "step"]:
        chosen = source.choice(sorted({getattr(operation, part) for operation in operations}))
        operations = [operation for operation in operations if getattr(operation, part) == chosen]
    return source.choice(operations)
