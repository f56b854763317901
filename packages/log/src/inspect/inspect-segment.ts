import {
  getSegmentHeader,
  RECORD_CHECKSUM_AT,
  RECORD_PAYLOAD_CHECKSUM_AT,
  segmentPath,
  viewOf,
} from "../wal/format.ts";
import { ballotOfRecord, type FoundRecord, payloadOf, subjectOf } from "../wal/record-codec.ts";
import { fileOffset, type SegmentContent, findWrittenEnd } from "../wal/sector-stamp.ts";
import { FIRST_UNIT_OFFSET, type Segment } from "../wal/segment.ts";
import { findUnits, readUnit } from "../wal/unit-reader.ts";
import { findHarmlessDamage } from "./harmless-damage.ts";
import type { RecordReport, SegmentReport, UnitReport } from "./report.ts";

/**
 * Inspects one segment. `content` must be the whole segment.
 *
 * @param reportUnit - called with each unit that has an intact header.
 * @param reportDamage - called if the length of the file is wrong.
 * @param reportHarmless - called if bytes are damaged that no record needs, for example padding.
 */
export function inspectSegment(
  segment: Segment,
  content: SegmentContent,
  isSpare: boolean,
  reportUnit: (report: UnitReport) => void,
  reportDamage: (offset: number, why: string, action: string) => void,
  reportHarmless: (offset: number, why: string) => void,
): SegmentReport {
  const file = segmentPath(segment.number);
  const view = viewOf(content.bytes);
  const units = findUnits(content).map((unit) => ({ unit, content: readUnit(content, unit) }));
  let records = 0;
  const slots = new NumberRange();
  const ballots = new NumberRange();
  for (const { unit, content: unitContent } of units) {
    const recordReports = unitContent.found.map((one) => createRecordReport(one, view));
    records += recordReports.length;
    for (const { kind, slot, ballot } of recordReports) {
      if (kind === "accepted") slots.add(slot);
      if (ballot > 0) ballots.add(ballot);
    }
    const { offset, header: head } = unit;
    const checksum = view.getUint32(offset + 28, true);
    reportUnit({
      file,
      offset: fileOffset(offset),
      unit: head.unit,
      bytes: head.bytes,
      seal: head.isSeal,
      checksum,
      records: recordReports,
    });
  }
  const header = getSegmentHeader(content.bytes);
  if (header.isIntact && header.bytes !== segment.bytes)
    reportDamage(
      segment.bytes,
      `the file has ${segment.bytes} bytes, and its header says ${header.bytes}`,
      TRUNCATED_FILE_ADVICE,
    );
  const [firstDamagedOffset, ...more] = findHarmlessDamage(content, units);
  if (firstDamagedOffset !== undefined)
    reportHarmless(
      firstDamagedOffset,
      `${1 + more.length} bytes of fill between the records are not what was written there`,
    );
  return {
    file,
    number: segment.number,
    bytes: segment.bytes,
    spare: isSpare,
    header: header.isIntact ? "whole" : "damaged",
    units: units.length,
    seals: units.filter(({ unit }) => unit.header.isSeal).length,
    records,
    unitFrom: units[0]?.unit.header.unit ?? 0,
    unitTo: units.at(-1)?.unit.header.unit ?? 0,
    slotFrom: slots.from,
    slotTo: slots.to,
    ballotFrom: ballots.from,
    ballotTo: ballots.to,
    writtenTo: fileOffset(findWrittenEnd(content.sectors, FIRST_UNIT_OFFSET)),
  };
}

const TRUNCATED_FILE_ADVICE =
  "put the whole file back; if it is gone and the other nodes have a quorum, move the folder aside and replace the node";

/** The lowest and the highest of the added numbers; both are 0 if there are none. */
class NumberRange {
  from = 0;
  to = 0;

  add(value: number): void {
    this.from = this.from === 0 ? value : Math.min(this.from, value);
    this.to = Math.max(this.to, value);
  }
}

function createRecordReport({ record, group, moved, offset }: FoundRecord, view: DataView): RecordReport {
  const entry = record.kind === "accepted" ? record.entry : null;
  return {
    offset: fileOffset(offset),
    kind: record.kind,
    group,
    slot: record.kind === "promised" || record.kind === "lease" ? 0 : subjectOf(record),
    ballot: ballotOfRecord(record),
    origin: entry?.origin ?? 0,
    entry: entry?.kind ?? "",
    anchored: entry?.anchored ?? false,
    moved,
    payloadBytes: payloadOf(record).length,
    payloadChecksum: view.getUint32(offset + RECORD_PAYLOAD_CHECKSUM_AT, true),
    checksum: view.getUint32(offset + RECORD_CHECKSUM_AT, true),
  };
}
