import { MUTANTS, type Patch } from "@quorate/sim/mutants";

/** A planted bug that the explorer must find. */
export interface Bug {
  /** A number names a row in the table of planted bugs. The simulator hunts that bug too, planted by the same patches. */
  readonly name: string;
  readonly what: string;
  readonly patches: readonly Patch[];
  /** Arguments for the smallest scope in which the bug shows. */
  readonly scope: readonly string[];
}

function bug(name: string, id: string, scope: readonly string[]): Bug {
  const mutant = MUTANTS.find((each) => each.id === id);
  if (mutant === undefined) throw new Error(`there is no planted bug "${id}"`);
  return { name, what: mutant.what, patches: mutant.patches, scope };
}

type Change = readonly [file: string, anchor: string, replacement: string];

function recoveryBug(name: string, what: string, [file, anchor, replacement]: Change, scope: string): Bug {
  const patches = [{ file: `packages/paxos/src/${file}`, anchor, replacement }];
  return { name, what, patches, scope: `--elected --slots 2 ${scope}`.split(" ") };
}

/** The bugs that show in the engine alone, without a real disk or a state machine. */
export const BUGS: readonly Bug[] = [
  bug("5", "5", ["--ballots", "2", "--crashes", "0"]),
  bug("6", "6", ["--ballots", "2", "--crashes", "0"]),
  bug("7", "7b", ["--ballots", "4", "--crashes", "0"]),
  bug("11", "11", ["--ballots", "2", "--crashes", "0"]),
  bug("12", "12", ["--ballots", "1", "--crashes", "1"]),
  bug("35", "35c", ["--nodes", "2", "--from", "1", "--to", "1,2", "--ballots", "2", "--slots", "3", "--crashes", "0"]),
  recoveryBug(
    "early",
    "A node regains its vote after the first survey.",
    ["acceptor/vote-recovery.ts", "if (this.lostBallotMax !== null) return", "if (survey.number > 0) return"],
    "--ballots 2 --loses 3",
  ),
  recoveryBug(
    "same-leader",
    "A node regains its vote under the leader that may count a lost vote.",
    ["acceptor/vote-recovery.ts", "leaderBallot <= lostBallotMax", "leaderBallot < lostBallotMax"],
    "--ballots 2 --loses 3",
  ),
  recoveryBug(
    "no-promise",
    "A node regains its vote without a new promise.",
    ["acceptor/acceptor.ts", "    this.raisePromise(ballot);\n", ""],
    "--ballots 2 --loses 3 --no-batches",
  ),
  recoveryBug(
    "campaigns",
    "A node campaigns before it has regained its vote, and reuses a ballot that has led.",
    ["create-engine.ts", "core.acceptor.abstains || !core.isVoter", "!core.isVoter"],
    "--ballots 1 --loses 1",
  ),
];
