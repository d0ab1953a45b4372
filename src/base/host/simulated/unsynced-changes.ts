import type { Random } from '../../host.ts'
import { DirectoryNode, FileNode, type TreeNode } from './file-tree.ts'
import { PAGE_BYTES, type PageImage } from './page-image.ts'
import { randomBelow } from './random-range.ts'

/**
 * Effect of a power loss on unsynced changes. `lost`: all are lost. `kept`: all were saved. `torn`:
 * each change on its own was saved, lost or torn at 512-byte boundaries, independent of the order.
 */
export type PowerLossOutcome = 'lost' | 'kept' | 'torn'

const SECTOR_BYTES = 512

type FileChange = { readonly sequence: number } & (
  | { readonly position: number; readonly bytes: Buffer }
  | { readonly sizeBytes: number }
)

/** A name that was set to a node, or removed (undefined). */
export type NameEdit = readonly [name: string, node: TreeNode | undefined]

/** The changes of one call in one directory. They become durable together. */
interface NameChange {
  readonly call: number
  readonly edits: readonly NameEdit[]
}

interface FileState {
  durable: PageImage
  pending: FileChange[]
  /**
   * Pages that the device was to receive for the first time in a sync that failed. On ext4 their
   * blocks remain marked as unwritten, so that later writes to them are lost, until the file is
   * truncated before them.
   */
  readonly spoiled: Set<number>
}

interface DirectoryState {
  readonly durable: Map<string, TreeNode>
  pending: NameChange[]
}

/**
 * Tracks which part of a file tree is durable. Nodes that were never changed are durable. The data
 * of a failed sync counts as clean, so no later sync saves it; it remains visible until
 * `dropClean`.
 */
export class UnsyncedChanges {
  #files = new Map<FileNode, FileState>()
  #directories = new Map<DirectoryNode, DirectoryState>()
  #sequence = 0
  readonly #spoils: boolean

  /**
   * @param spoils whether to imitate ext4: new pages whose first sync has failed stay lost even if they are rewritten
   */
  constructor(spoils: boolean) {
    this.#spoils = spoils
  }

  /** Number of changes so far. Identifies the changes made before this moment. */
  get sequence(): number {
    return this.#sequence
  }

  /** Starts tracking a file. Must be called before its first change; later calls have no effect. */
  watchFile(node: FileNode): FileState {
    let state = this.#files.get(node)
    if (!state) {
      state = { durable: node.image.clone(), pending: [], spoiled: new Set() }
      this.#files.set(node, state)
    }
    return state
  }

  /** Starts tracking a directory. Must be called before its names first change; later calls have no effect. */
  watchDirectory(node: DirectoryNode): DirectoryState {
    let state = this.#directories.get(node)
    if (!state) {
      state = { durable: new Map(node.names), pending: [] }
      this.#directories.set(node, state)
    }
    return state
  }

  /** Records a write. `bytes` must not change afterwards. */
  written(node: FileNode, position: number, bytes: Buffer): void {
    this.watchFile(node).pending.push({ sequence: this.#sequence++, position, bytes })
  }

  truncated(node: FileNode, sizeBytes: number): void {
    const { pending, spoiled } = this.watchFile(node)
    pending.push({ sequence: this.#sequence++, sizeBytes })
    freeBlocks(spoiled, sizeBytes)
  }

  /** Records the changes of one call, by directory. Each part becomes durable with the sync of its directory. */
  namesChanged(...parts: readonly (readonly [DirectoryNode, readonly NameEdit[]])[]): void {
    const call = this.#sequence++
    for (const [directory, edits] of parts) this.watchDirectory(directory).pending.push({ call, edits })
  }

  /**
   * Makes the file's changes before `sequence` durable.
   * @returns false if data was silently lost, because an earlier failed sync has made its pages unwritable
   */
  fileSynced(node: FileNode, sequence: number): boolean {
    const { durable, spoiled } = this.watchFile(node)
    const changes = this.#takeBefore(node, sequence)
    for (const change of changes) apply(durable, change, spoiled)
    return spoiled.size === 0 || !changes.flatMap(pagesOf).some((page) => spoiled.has(page))
  }

  /** Data written to the file before `sequence` will never become durable. Its size still may. */
  fileSyncFailed(node: FileNode, sequence: number): void {
    const { durable, pending, spoiled } = this.watchFile(node)
    const failed = this.#takeBefore(node, sequence)
    for (const change of this.#spoils ? failed : []) {
      if ('sizeBytes' in change) freeBlocks(spoiled, change.sizeBytes)
      for (const page of pagesOf(change)) if (!durable.hasPage(page)) spoiled.add(page)
    }
    for (const change of failed.toReversed()) if (!('bytes' in change)) pending.unshift(change)
  }

  /**
   * Removes clean pages from the page cache: reads then return the data on the device, except for
   * pages that wait for a sync. This makes a difference only after a failed sync.
   * @param leaves whether to remove a page
   */
  dropClean(node: FileNode, leaves: () => boolean): void {
    const state = this.#files.get(node)
    if (!state) return
    const device = this.onDevice(node)
    const dirty = new Set(state.pending.flatMap(pagesOf))
    for (const page of new Set([...node.image.pageIndexes, ...device.pageIndexes])) {
      if (!dirty.has(page) && leaves()) node.image.copyPage(page, device)
    }
  }

  /** All files that were ever changed. */
  get files(): Iterable<FileNode> {
    return this.#files.keys()
  }

  /** The file on the device after all pending changes have been saved. */
  onDevice(node: FileNode): PageImage {
    const state = this.#files.get(node)
    if (!state) return node.image
    const image = state.durable.clone()
    for (const change of state.pending) apply(image, change, state.spoiled)
    return image
  }

  directorySynced(node: DirectoryNode): void {
    const state = this.watchDirectory(node)
    for (const change of state.pending) applyNames(state.durable, change)
    state.pending = []
  }

  directorySyncFailed(node: DirectoryNode): void {
    this.watchDirectory(node).pending = []
  }

  /** Flips bits of one byte in all copies of the file. */
  corrupt(node: FileNode, position: number, xor: number): void {
    const state = this.watchFile(node)
    for (const image of [node.image, state.durable]) flip(image, position, xor)
    state.pending = state.pending.map((change) => {
      const at = 'bytes' in change ? position - change.position : -1
      if (!('bytes' in change) || at < 0 || at >= change.bytes.length) return change
      const bytes = Buffer.from(change.bytes) // copies of this disk share the old buffer
      bytes.writeUInt8(bytes.readUInt8(at) ^ xor, at)
      return { ...change, bytes }
    })
  }

  /**
   * The device loses a page of a file that is not in the page cache.
   * @returns false if the page waits for a sync, because then it is in the page cache
   */
  lose(node: FileNode, page: number): boolean {
    const state = this.watchFile(node)
    if (state.pending.some((change) => 'sizeBytes' in change || pagesOf(change).includes(page))) return false
    for (const image of [node.image, state.durable]) image.lose(page)
    return true
  }

  /** Copies the tree below `root` with its unsynced changes, for another process on the same kernel. */
  copy(root: DirectoryNode): { root: DirectoryNode; unsynced: UnsyncedChanges } {
    const unsynced = new UnsyncedChanges(this.#spoils)
    unsynced.#sequence = this.#sequence
    const copies = new Map<TreeNode, TreeNode>()
    const copyNames = (names: Iterable<readonly [string, TreeNode]>): [string, TreeNode][] =>
      Array.from(names, ([name, node]) => [name, copyNode(node)])
    const copyNode = (node: TreeNode): TreeNode =>
      copies.get(node) ?? (node instanceof FileNode ? copyFile(node) : copyDirectory(node))
    const copyFile = (node: FileNode): FileNode => {
      const copy = new FileNode(node.modifiedMs, node.image.clone())
      copies.set(node, copy)
      const state = this.#files.get(node)
      if (state) {
        const { durable, pending, spoiled } = state
        unsynced.#files.set(copy, {
          durable: durable.clone(),
          pending: [...pending],
          spoiled: new Set(spoiled),
        })
      }
      return copy
    }
    const copyDirectory = (node: DirectoryNode): DirectoryNode => {
      const copy = new DirectoryNode()
      copies.set(node, copy)
      for (const [name, child] of copyNames(node.names)) copy.names.set(name, child)
      const state = this.#directories.get(node)
      if (state) {
        const pending = state.pending.map(({ call, edits }) => ({
          call,
          edits: edits.map(([name, child]): NameEdit => [name, child && copyNode(child)]),
        }))
        unsynced.#directories.set(copy, { durable: new Map(copyNames(state.durable)), pending })
      }
      return copy
    }
    const rootCopy = copyDirectory(root)
    countNames(rootCopy)
    return { root: rootCopy, unsynced }
  }

  /** Returns the tree below `root` as it is after a power loss. Everything in it is durable. */
  afterPowerLoss(root: DirectoryNode, outcome: PowerLossOutcome, random: Random): DirectoryNode {
    const survivors = new Map<TreeNode, TreeNode>()
    const fates = new Map<number, boolean>()
    const isKept = (call: number): boolean => {
      const kept = fates.get(call) ?? randomBelow(random, 2) === 0
      fates.set(call, kept)
      return kept
    }
    const survivor = (node: TreeNode): TreeNode => {
      const known = survivors.get(node)
      if (known) return known
      if (node instanceof FileNode) {
        const file = new FileNode(node.modifiedMs, this.#fileImage(node, outcome, random))
        survivors.set(node, file)
        return file
      }
      const directory = new DirectoryNode()
      survivors.set(node, directory)
      for (const [name, child] of this.#directoryNames(node, outcome, isKept)) {
        directory.names.set(name, survivor(child))
      }
      return directory
    }
    const left = survivor(root)
    if (!(left instanceof DirectoryNode)) throw new Error('the root must be a directory')
    countNames(left)
    return left
  }

  #takeBefore(node: FileNode, sequence: number): FileChange[] {
    const { pending } = this.watchFile(node)
    const later = pending.findIndex((change) => change.sequence >= sequence)
    return pending.splice(0, later < 0 ? pending.length : later)
  }

  #fileImage(node: FileNode, outcome: PowerLossOutcome, random: Random): PageImage {
    const state = this.#files.get(node)
    if (!state || outcome === 'kept') return this.onDevice(node).clone()
    const image = state.durable.clone()
    if (outcome === 'lost') return image
    const cached = state.durable.clone()
    for (const change of state.pending) applyTorn({ image, cached, spoiled: state.spoiled }, change, random)
    return image
  }

  #directoryNames(
    node: DirectoryNode,
    outcome: PowerLossOutcome,
    isKept: (call: number) => boolean,
  ): Map<string, TreeNode> {
    const state = this.#directories.get(node)
    if (!state || outcome === 'kept') return node.names
    const names = new Map(state.durable)
    if (outcome === 'torn') {
      for (const change of state.pending) if (isKept(change.call)) applyNames(names, change)
    }
    return names
  }
}

/** Makes the pages after a truncation point writable again after a failed sync: later writes get new blocks. */
function freeBlocks(spoiled: Set<number>, sizeBytes: number): void {
  for (const page of spoiled) if (page * PAGE_BYTES >= sizeBytes) spoiled.delete(page)
}

/** Applies a change to a file image. Skips the `spoiled` pages, which a failed sync has made unwritable. */
function apply(image: PageImage, change: FileChange, spoiled: ReadonlySet<number>): void {
  if (!('bytes' in change)) {
    image.truncate(change.sizeBytes)
    return
  }
  const { bytes, position } = change
  if (spoiled.size === 0) {
    image.write(bytes, position)
    return
  }
  for (const page of pagesOf(change)) {
    const from = Math.max(position, page * PAGE_BYTES)
    const end = Math.min(position + bytes.length, (page + 1) * PAGE_BYTES)
    if (!spoiled.has(page)) image.write(bytes.subarray(from - position, end - position), from)
  }
  // A write still changes the file's size if a failed sync has made its pages unwritable.
  image.truncate(Math.max(image.sizeBytes, position + bytes.length))
}

/** Returns the indexes of the pages that a write changes. */
function pagesOf(change: FileChange): number[] {
  if (!('bytes' in change) || change.bytes.length === 0) return []
  const { bytes, position } = change
  const first = Math.floor(position / PAGE_BYTES)
  const count = Math.floor((position + bytes.length - 1) / PAGE_BYTES) - first + 1
  return Array.from({ length: count }, (_, index) => first + index)
}

function applyNames(names: Map<string, TreeNode>, change: NameChange): void {
  for (const [name, node] of change.edits) {
    if (node) names.set(name, node)
    else names.delete(name)
  }
}

/**
 * Applies none, some or all of the sectors that a write changes. The file may be extended without
 * the data. A sector is always written completely, with all data written to it before.
 * @param parts `cached`: the file with all changes up to this one
 */
function applyTorn(
  {
    image,
    cached,
    spoiled,
  }: { readonly image: PageImage; readonly cached: PageImage; readonly spoiled: ReadonlySet<number> },
  change: FileChange,
  random: Random,
): void {
  if (!('bytes' in change)) {
    cached.truncate(change.sizeBytes)
    if (randomBelow(random, 2) === 0) image.truncate(change.sizeBytes)
    return
  }
  const { bytes, position } = change
  cached.write(bytes, position)
  const end = position + bytes.length
  const firstSector = Math.floor(position / SECTOR_BYTES)
  const sectorCount = Math.ceil(end / SECTOR_BYTES) - firstSector
  const isKept = chooseSavedSectors(sectorCount, random)
  const content = Buffer.alloc(SECTOR_BYTES)
  for (let sector = 0; sector < sectorCount; sector++) {
    const at = (firstSector + sector) * SECTOR_BYTES
    if (!isKept(sector) || spoiled.has(Math.floor(at / PAGE_BYTES))) continue
    image.write(content.subarray(0, cached.read(content, at)), at)
  }
  if (image.sizeBytes < end && randomBelow(random, 2) === 0) image.truncate(end)
}

/** Selects all, none, the first, the last or random sectors, with equal probability. */
function chooseSavedSectors(sectorCount: number, random: Random): (sector: number) => boolean {
  const border = randomBelow(random, sectorCount + 1)
  switch (randomBelow(random, 5)) {
    case 0:
      return () => true
    case 1:
      return () => false
    case 2:
      return (sector) => sector < border
    case 3:
      return (sector) => sector >= border
    default:
      return () => randomBelow(random, 2) === 0
  }
}

function flip(image: PageImage, position: number, xor: number): void {
  const byte = Buffer.alloc(1)
  if (image.read(byte, position) === 0) return
  byte.writeUInt8(byte.readUInt8() ^ xor)
  image.write(byte, position)
}

/** Counts the names of each file in the tree. */
function countNames(root: DirectoryNode): void {
  const seen = new Set<TreeNode>()
  const visit = (directory: DirectoryNode): void => {
    for (const node of directory.names.values()) {
      if (node instanceof FileNode) node.nameCount++
      else if (!seen.has(node)) visit(node)
      seen.add(node)
    }
  }
  visit(root)
}
