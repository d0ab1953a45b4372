import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { installed } from './installed-package.ts'

const NAME = '@bokuweb/zstd-wasm'

/** The part of the JavaScript API that is used here. Node's types lack it. */
declare const WebAssembly: {
  Module: new (bytes: Buffer) => object
  Instance: new (module: object, imports: object) => object
}

interface ZstdPackage {
  compress(bytes: Buffer, level: number): Uint8Array
  /** @param options `defaultHeapSize`: the limit for a frame that does not state its size */
  decompress(bytes: Buffer, options: { readonly defaultHeapSize: number }): Uint8Array
}

interface EmscriptenModule {
  instantiateWasm?: (imports: object, receive: (instance: object) => unknown) => unknown
  init(): void
}

/**
 * Loads the reference library of zstd as WebAssembly; undefined if it is not installed. The package's own `init` is
 * asynchronous, but recovery cannot wait, so this uses Emscripten's hook `instantiateWasm`.
 */
export function zstdPackage(): ZstdPackage | undefined {
  const zstd = installed(NAME) as ZstdPackage | undefined
  if (!zstd) return undefined
  const load = createRequire(import.meta.url)
  const dir = dirname(load.resolve(NAME))
  const { Module: runtime } = load(join(dir, 'module.js')) as { Module: EmscriptenModule }
  // another bundle of this process may have started it
  if ('calledRun' in runtime) return zstd
  const code = new WebAssembly.Module(readFileSync(join(dir, 'zstd.wasm')))
  runtime.instantiateWasm = (imports, receive) => receive(new WebAssembly.Instance(code, imports))
  runtime.init()
  return zstd
}
