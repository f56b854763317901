/** `quorate/machine/suite`: the conformance tests for users' state machines and stores. */
export {
  type MachineCheck,
  machineSuite,
  type MachineSuiteOptions,
  type RoomSuiteOptions,
} from "@quorate/machine/suite";
export { type StoreCheck, storeSuite, type StoreSuiteOptions } from "./store-suite/index.ts";
