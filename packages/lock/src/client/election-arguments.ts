import { argument, type Signature } from "@quorate/base";
import { CALL_OPTIONS, READ_OPTIONS } from "@quorate/machine";
import { name, value, waitOptions } from "./arguments.ts";

const { optional, options } = argument;

const oneLeader: argument.ArgumentRule = (given) => (given === false ? "" : "absent, because only one client leads");

export const ELECTION_ARGUMENTS: Signature = { name, caller: argument.fields({}), locks: argument.fields({}) };
export const PROCLAIM_ARGUMENTS: Signature = { value, options: options(CALL_OPTIONS) };
export const LEADER_ARGUMENTS: Signature = { options: options(READ_OPTIONS) };
export const OBSERVE_ARGUMENTS: Signature = { options: options(CALL_OPTIONS) };
export const CAMPAIGN_ARGUMENTS: Signature = {
  value: optional(value),
  options: options({ ...waitOptions, shared: oneLeader, permits: oneLeader }),
};
