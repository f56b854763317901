import { naming } from "../../files/errors.ts";
import type { ProcessFiles } from "./process-files.ts";
import { oneStep } from "./steps.ts";

/** Stands in for the native part of a `FileHandle`. */
export class FileHandle {
  readonly fd: number;
  readonly #files: ProcessFiles;

  constructor(files: ProcessFiles, fd: number) {
    this.fd = fd;
    this.#files = files;
  }

  getAsyncId(): number {
    return this.fd;
  }

  close(): Promise<void> {
    return this.#files.promise({ site: "close", steps: oneStep(() => this.closeSync()) });
  }

  closeSync(): void {
    naming({ syscall: "close" }, () => this.#files.close(this.fd));
  }
}
