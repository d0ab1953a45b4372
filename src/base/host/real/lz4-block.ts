import { engineFile } from './engine-files.ts'

/** Maximum size of an LZ4 block, both compressed and decompressed. */
export const LZ4_BLOCK_BYTES_MAX = 64 * 1024

/** The exports of the WebAssembly LZ4 decoder, which is built from engine/lz4. */
interface Decoder {
  readonly memory: { readonly buffer: ArrayBuffer }
  input(): number
  output(): number
  decode(length: number): number
}

/** The part of the WebAssembly API that is used here. Node's types lack it. */
declare const WebAssembly: {
  Module: new (bytes: Buffer) => object
  Instance: new (module: object) => { readonly exports: Decoder }
}

let cachedDecoder: Decoder | undefined

/**
 * Decodes an independent block. Unlike the package lz4-napi, which has the same library, it allocates no memory.
 * @returns a view that is valid until the next call; undefined if the block is invalid
 */
export function lz4BlockContent(block: Uint8Array): Uint8Array | undefined {
  const decoder = loadDecoder()
  const { buffer } = decoder.memory
  new Uint8Array(buffer, decoder.input(), LZ4_BLOCK_BYTES_MAX).set(block)
  const size = decoder.decode(block.length)
  return size < 0 ? undefined : new Uint8Array(buffer, decoder.output(), size)
}

function loadDecoder(): Decoder {
  cachedDecoder ??= new WebAssembly.Instance(new WebAssembly.Module(engineFile('lz4.wasm'))).exports
  return cachedDecoder
}
