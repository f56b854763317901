import type { QuorateError } from "@quorate/base";
import type { Disk, DiskFile } from "../disk/disk.ts";
import { type SuiteCheck, suiteCheck } from "./check.ts";

/** A disk to check. It must be empty, and its `claim` method must not have been called. */
export interface DiskSubject {
  readonly disk: Disk;
}

const fill = (position: number, length: number): Uint8Array =>
  Uint8Array.from({ length }, (_, index) => (position + index) % 251);

function bytesOf(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

function areEqualBytes(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && left.every((byte, index) => byte === right[index]);
}

function errorOf(run: () => unknown): QuorateError | null {
  try {
    run();
    return null;
  } catch (thrown) {
    return thrown as QuorateError;
  }
}

/**
 * The acceptance suite that every disk must pass. Each check needs a new subject.
 *
 * The suite cannot cut the power. The tests of the simulated disk cover the effects of a power
 * loss.
 */
export const DISK_CHECKS: readonly SuiteCheck<DiskSubject>[] = [
  suiteCheck("a new file has the requested content and length, and is listed", ({ disk }, { ok, must, pass }) => {
    disk.create(
      "a/one",
      1_500,
      fill,
      ok((file) => {
        must(file.bytes === 1_500, `the file has ${file.bytes} bytes`);
        must(file.path === "a/one", file.path);
        file.read(
          0,
          1_500,
          ok((bytes) => {
            must(areEqualBytes(bytes, fill(0, 1_500)), "the file is not filled as asked");
            disk.list(
              "a",
              ok((names) => {
                must(names.join() === "one", `listed: ${names.join()}`);
                pass();
              }),
            );
          }),
        );
      }),
    );
  }),
  suiteCheck("a missing folder is listed as empty", ({ disk }, { ok, must, pass }) => {
    disk.list(
      "nowhere",
      ok((names) => {
        must(names.length === 0, names.join());
        pass();
      }),
    );
  }),
  suiteCheck("a folder lists its files in alphabetical order", ({ disk }, { ok, must, pass }) => {
    disk.create(
      "n/b",
      0,
      fill,
      ok(() => {
        disk.create(
          "n/c",
          0,
          fill,
          ok(() => {
            disk.create(
              "n/a",
              0,
              fill,
              ok(() => {
                disk.list(
                  "n",
                  ok((names) => {
                    must(names.join() === "a,b,c", names.join());
                    pass();
                  }),
                );
              }),
            );
          }),
        );
      }),
    );
  }),
  suiteCheck("creating a file that exists fails and leaves it unchanged", ({ disk }, { ok, fails, must, pass }) => {
    disk.create(
      "one",
      10,
      fill,
      ok(() => {
        disk.create(
          "one",
          20,
          fill,
          fails("LOG_FAILED", () => {
            disk.open(
              "one",
              ok((file) => {
                must(file.bytes === 10, `the file has ${file.bytes} bytes now`);
                pass();
              }),
            );
          }),
        );
      }),
    );
  }),
  suiteCheck("opening a missing file fails", ({ disk }, { fails, pass }) => {
    disk.open("nothing", fails("LOG_FAILED", pass));
  }),
  suiteCheck(
    "a write stores its parts one after the other, even beyond the end of the file",
    ({ disk }, { ok, must, pass }) => {
      disk.create(
        "one",
        8,
        fill,
        ok((file) => {
          file.write(
            6,
            [bytesOf("ab"), bytesOf(""), bytesOf("cde")],
            ok(() => {
              must(file.bytes === 11, `the file has ${file.bytes} bytes`);
              file.sync(
                ok(() => {
                  file.read(
                    5,
                    100,
                    ok((bytes) => {
                      must(areEqualBytes(bytes, Uint8Array.of(5, ...bytesOf("abcde"))), "other bytes were read");
                      pass();
                    }),
                  );
                }),
              );
            }),
          );
        }),
      );
    },
  ),
  suiteCheck(
    "a read returns the bytes of a write-through, even beyond the previous end of the file",
    ({ disk }, { ok, must, pass }) => {
      disk.create(
        "one",
        8,
        fill,
        ok(() => {
          disk.open(
            "one",
            ok((file) => {
              file.writeThrough(
                6,
                bytesOf("abcde"),
                ok(() => {
                  must(file.bytes === 11, `the file has ${file.bytes} bytes`);
                  disk.open(
                    "one",
                    ok((secondHandle) => {
                      secondHandle.read(
                        5,
                        100,
                        ok((bytes) => {
                          must(areEqualBytes(bytes, Uint8Array.of(5, ...bytesOf("abcde"))), "other bytes were read");
                          pass();
                        }),
                      );
                    }),
                  );
                }),
              );
            }),
          );
        }),
      );
    },
  ),
  suiteCheck("truncating shortens a file to the given length, and never extends it", ({ disk }, { ok, must, pass }) => {
    disk.create(
      "one",
      10,
      fill,
      ok((file) => {
        file.truncate(
          20,
          ok(() => {
            must(file.bytes === 10, `the file has ${file.bytes} bytes after a cut to 20`);
            file.truncate(
              4,
              ok(() => {
                must(file.bytes === 4, `the file has ${file.bytes} bytes after a cut to 4`);
                file.read(
                  0,
                  10,
                  ok((bytes) => {
                    must(areEqualBytes(bytes, fill(0, 4)), "other bytes were read");
                    pass();
                  }),
                );
              }),
            );
          }),
        );
      }),
    );
  }),
  suiteCheck(
    "a read across or beyond the end of a file returns only the existing bytes",
    ({ disk }, { ok, must, pass }) => {
      disk.create(
        "one",
        10,
        fill,
        ok((file) => {
          file.read(
            8,
            10,
            ok((bytes) => {
              must(areEqualBytes(bytes, Uint8Array.of(8, 9)), "not the last two bytes");
              file.read(
                50,
                10,
                ok((none) => {
                  must(none.length === 0, "bytes beyond the end");
                  pass();
                }),
              );
            }),
          );
        }),
      );
    },
  ),
  suiteCheck(
    "readNow, if the disk has it, returns only existing bytes, and throws for a missing file",
    ({ disk }, { ok, fails, must, pass }) => {
      const readNow = disk.readNow?.bind(disk);
      if (readNow === undefined) return pass();
      disk.create(
        "a/one",
        10,
        fill,
        ok(() => {
          must(areEqualBytes(readNow("a/one", 3, 2), Uint8Array.of(3, 4)), "other bytes were read");
          must(areEqualBytes(readNow("a/one", 8, 10), Uint8Array.of(8, 9)), "not the last two bytes");
          must(readNow("a/one", 50, 10).length === 0, "bytes beyond the end");
          fails("LOG_FAILED", pass)(errorOf(() => readNow("a/nothing", 0, 1)));
        }),
      );
    },
  ),
  suiteCheck(
    "writeNow, if the disk has it, creates a file, extends it with zeros, and overwrites only the given bytes",
    ({ disk }, { ok, must, pass }) => {
      const writeNow = disk.writeNow?.bind(disk);
      if (writeNow === undefined) return pass();
      const requireWritten = (file: DiskFile, release: () => void): void =>
        file.read(
          0,
          10,
          ok((bytes) => {
            must(areEqualBytes(bytes, Uint8Array.of(0, 8, 9, 2, 3)), "other bytes were read");
            release();
            file.close(ok(pass));
          }),
        );
      disk.claim(
        ok((release) => {
          writeNow("one", 2, Uint8Array.of(1, 2, 3));
          writeNow("one", 1, Uint8Array.of(8, 9));
          disk.open(
            "one",
            ok((file) => requireWritten(file, release)),
          );
        }),
      );
    },
  ),
  suiteCheck("a read through one handle returns the bytes written through another", ({ disk }, { ok, must, pass }) => {
    disk.create(
      "one",
      4,
      fill,
      ok((file) => {
        file.write(
          0,
          [bytesOf("wxyz")],
          ok(() => {
            file.sync(
              ok(() => {
                file.close(
                  ok(() => {
                    disk.open(
                      "one",
                      ok((secondHandle: DiskFile) => {
                        secondHandle.read(
                          0,
                          4,
                          ok((bytes) => {
                            must(areEqualBytes(bytes, bytesOf("wxyz")), "other bytes were read");
                            secondHandle.close(ok(pass));
                          }),
                        );
                      }),
                    );
                  }),
                );
              }),
            );
          }),
        );
      }),
    );
  }),
  suiteCheck(
    "a rename moves a file and replaces an existing file of the new name",
    ({ disk }, { ok, fails, must, pass }) => {
      disk.create(
        "x/new",
        3,
        fill,
        ok(() => {
          disk.create(
            "x/old",
            7,
            fill,
            ok(() => {
              disk.rename(
                "x/new",
                "x/old",
                ok(() => {
                  disk.open(
                    "x/old",
                    ok((file) => {
                      must(file.bytes === 3, "the old file is still there");
                      disk.open("x/new", fails("LOG_FAILED", pass));
                    }),
                  );
                }),
              );
            }),
          );
        }),
      );
    },
  ),
  suiteCheck(
    "a removed file no longer exists, and can be removed again without an error",
    ({ disk }, { ok, must, pass }) => {
      disk.create(
        "r/one",
        3,
        fill,
        ok(() => {
          disk.remove(
            "r/one",
            ok(() => {
              disk.remove(
                "r/one",
                ok(() => {
                  disk.list(
                    "r",
                    ok((names) => {
                      must(names.length === 0, names.join());
                      pass();
                    }),
                  );
                }),
              );
            }),
          );
        }),
      );
    },
  ),
  suiteCheck("a claimed folder cannot be claimed again until it is released", ({ disk }, { ok, fails, pass }) => {
    disk.claim(
      ok((release) => {
        disk.claim(
          fails("FOLDER_IN_USE", () => {
            release();
            claimUntilFree(
              disk,
              100,
              ok((releaseAgain: () => void) => {
                releaseAgain();
                pass();
              }),
            );
          }),
        );
      }),
    );
  }),
];

/**
 * Claims the folder, and retries while it is still in use: releasing a claim may take some turns.
 */
function claimUntilFree(disk: Disk, attempts: number, done: (error: Error | null, release: () => void) => void): void {
  disk.claim((error, release) => {
    if (error?.code === "FOLDER_IN_USE" && attempts > 0) claimUntilFree(disk, attempts - 1, done);
    else done(error, release);
  });
}
