import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { loadOptionalPackage } from './installed-package.ts'

const PACKAGE_NAME = '@bokuweb/zstd-wasm'

/** The part of the WebAssembly API that is used here. Node's types lack it. */
declare const WebAssembly: {
  Module: new (bytes: Buffer) => object
  Instance: new (module: object, imports: object) => object
}

interface ZstdPackage {
  compress(bytes: Buffer, level: number): Uint8Array
  /** @param options `defaultHeapSize`: the limit for a frame that does not state its size */
  decompress(bytes: Buffer, options: { readonly defaultHeapSize: number }): Uint8Array
}

interface Zstd extends ZstdPackage {
  /** @returns the size of the content; undefined after any error */
  decompressInto(bytes: Buffer, target: Buffer): number | undefined
}

interface EmscriptenModule {
  readonly HEAPU8: Uint8Array
  _malloc(bytes: number): number
  _free(at: number): void
  _ZSTD_decompress(to: number, bytesMax: number, from: number, bytes: number): number
  _ZSTD_isError(result: number): number
  instantiateWasm?: (imports: object, receive: (instance: object) => unknown) => unknown
  init(): void
}

/**
 * Loads the reference library of zstd as WebAssembly; undefined if it is not installed. The package's own `init` is
 * asynchronous, but recovery cannot wait, so this uses Emscripten's hook `instantiateWasm`.
 */
export function zstdPackage(): Zstd | undefined {
  const zstd = loadOptionalPackage(PACKAGE_NAME) as ZstdPackage | undefined
  if (!zstd) return undefined
  const load = createRequire(import.meta.url)
  const dir = dirname(load.resolve(PACKAGE_NAME))
  const { Module: runtime } = load(join(dir, 'module.js')) as { Module: EmscriptenModule }
  // Another bundle in this process may have started the WebAssembly runtime already.
  if (!('calledRun' in runtime)) {
    const code = new WebAssembly.Module(readFileSync(join(dir, 'zstd.wasm')))
    runtime.instantiateWasm = (imports, receive) => receive(new WebAssembly.Instance(code, imports))
    runtime.init()
  }
  const { compress, decompress } = zstd
  return { compress, decompress, decompressInto: (bytes, target) => decompressInto(runtime, bytes, target) }
}

function decompressInto(runtime: EmscriptenModule, bytes: Buffer, target: Buffer): number | undefined {
  const to = runtime._malloc(target.length + bytes.length)
  if (to === 0) return undefined
  try {
    const from = to + target.length
    runtime.HEAPU8.set(bytes, from)
    const size = runtime._ZSTD_decompress(to, target.length, from, bytes.length)
    if (runtime._ZSTD_isError(size)) return undefined
    target.set(runtime.HEAPU8.subarray(to, to + size))
    return size
  } finally {
    runtime._free(to)
  }
}
