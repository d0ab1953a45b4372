import { readFileSync } from 'node:fs'

/**
 * Reads a WebAssembly module built from engine/. It belongs to the program, so it bypasses `Disk`. The build puts a
 * copy beside this module, and beside each bundle that contains it.
 */
export function engineFile(name: 'raft.wasm' | 'lz4.wasm' | 'http2.wasm'): Buffer {
  return readFileSync(new URL(name, import.meta.url))
}
