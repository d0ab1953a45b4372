import { engineFile } from '../../../base/host/real/engine-files.ts'

/** The functions that the WebAssembly Raft engine exports (engine/src/exports.rs). Addresses and lengths are signed. */
export interface EngineExports {
  readonly memory: { readonly buffer: ArrayBuffer }
  input(length: number): number
  output(): number
  start(): void
  tick(): void
  campaign(): void
  transfer(to: number): void
  propose(kind: number, node: number): number
  step(from: number): void
  ready(): number
  persisted(number: number): void
  applied(index: number): void
  offer_snapshot(index: number, term: number): void
  compact(index: number): void
  matched(node: number): number
  awaits_snapshot(node: number): number
  reset_progress(node: number): void
  unreachable(node: number): void
  snapshot_failed(node: number): void
}

/** The functions that the WebAssembly Raft engine imports from JavaScript (engine/src/host.rs). */
export interface EngineImports {
  random(): number
  panicked(address: number, length: number): void
  ignored(address: number, length: number): void
}

/** Declared here because TypeScript ships the WebAssembly types only with its browser types. */
declare const WebAssembly: {
  Module: new (bytes: Uint8Array) => object
  Instance: new (module: object, imports: { host: EngineImports }) => { exports: EngineExports }
}

let compiledModule: object | undefined

/** Creates an instance of the Raft engine. The first call reads and compiles the WebAssembly module. */
export function instantiate(host: EngineImports): EngineExports {
  compiledModule ??= new WebAssembly.Module(engineFile('raft.wasm'))
  return new WebAssembly.Instance(compiledModule, { host }).exports
}
