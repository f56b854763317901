import type { FaultTable } from "../../faults/strike.ts";
import { FAULTS } from "../../faults/table.ts";
import type { ModelCluster } from "../model/model-cluster.ts";
import * as greedy from "./greedy.ts";
import * as machine from "./machine.ts";
import * as members from "./members.ts";
import * as moment from "./moment.ts";
import { newcomerRemoved } from "./newcomer.ts";
import { reconfigure } from "./settings.ts";

/** All kinds of fault: those of any cluster, and those that only a run with models supports. */
export const MODEL_FAULTS: FaultTable<ModelCluster> = {
  ...FAULTS,
  "client-burst": greedy.clientBurst,
  "client-watches": greedy.clientWatches,
  "client-large": greedy.requestLargeReplies,
  strangers: greedy.strangerConnections,
  "members-add": members.addMember,
  "members-remove": members.membersRemove,
  "members-replace": members.membersReplace,
  "members-many": members.changeManyRoles,
  "leader-removed": members.leaderRemoved,
  "members-crash": members.disturbedMemberChange,
  "members-mistake": members.removeVotersByMistake,
  "members-return": members.membersReturn,
  "candidate-removed": members.candidateRemoved,
  "newcomer-removed": newcomerRemoved,
  "short-stack": machine.shortStack,
  "impure-machine": machine.impureMachine,
  "at-moment": moment.atMoment,
  reconfigure,
};
