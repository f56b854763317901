import { checkBoolean, checkNumber, type Codec, messageCodec, objectField } from "@quorate/base";
import type { HealthReport } from "../view.ts";

/** Encodes the answer to the node request `health`. It is not part of `report`, because older releases refuse new fields. */
export const healthReportCodec: Codec<HealthReport> = messageCodec(
  objectField<HealthReport>({
    pausedShare: checkNumber(0, 1),
    cpuShare: checkNumber(0, 1),
    isDiskStalled: checkBoolean,
    avoidsLeading: checkBoolean,
  }),
);
