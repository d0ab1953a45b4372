import { readFileSync } from 'node:fs'

/**
 * Reads the compiled Raft engine. It is a part of the program, not of a machine's disk. The build puts
 * a copy beside this module, and beside each bundle that contains it.
 */
export function readRaftModule(): Buffer {
  return readFileSync(new URL('raft.wasm', import.meta.url))
}
