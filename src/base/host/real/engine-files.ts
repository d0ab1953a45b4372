import { readFileSync } from 'node:fs'

/**
 * Reads a module of engine/. It is a part of the program, not of a machine's disk. The build puts
 * a copy beside this module, and beside each bundle that contains it.
 */
export function engineFile(name: 'raft.wasm' | 'lz4.wasm' | 'http2.wasm'): Buffer {
  return readFileSync(new URL(name, import.meta.url))
}
