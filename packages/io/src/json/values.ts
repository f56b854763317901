/** A number as it was written. As a value, `1.10` or a 64-bit id must keep its digits. */
export class Numeral {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }

  toJSON(): number {
    return Number(this.text);
  }
}

/** Makes `ttlMs`, `TTLMS`, `ttl_ms` and `ttl-ms` the same name. */
export function normalName(name: string): string {
  return name.toLowerCase().replace(/[\s_-]/g, "");
}
