import { errnoError } from '../errno-error.ts'
import { PageImage } from './page-image.ts'

/** A file of a simulated disk. It exists as long as it has a name or an open handle. */
export class FileNode {
  readonly image: PageImage
  modifiedMs: number
  nameCount = 0
  openCount = 0

  constructor(modifiedMs: number, image = new PageImage()) {
    this.modifiedMs = modifiedMs
    this.image = image
  }
}

/** A directory of a simulated disk. */
export class DirectoryNode {
  readonly names = new Map<string, TreeNode>()
}

export type TreeNode = FileNode | DirectoryNode

/** A position in the tree. `directory` exists; `node` is the entry with this name, if there is one. */
export interface TreePosition {
  readonly directory: DirectoryNode
  readonly name: string
  readonly node: TreeNode | undefined
}

/**
 * How a disk treats upper and lower case in names. `exact`: different names, as on Linux.
 * `ignored`: the same name, stored as it was first written, as on macOS and Windows. `small`: the
 * same name, stored in lower case, as on some mounts of Linux.
 */
export type LetterCase = 'exact' | 'ignored' | 'small'

/** The directory tree of a simulated disk. Its errors are those of Linux. */
export class FileTree {
  readonly root: DirectoryNode
  readonly #letterCase: LetterCase

  constructor(root = new DirectoryNode(), letterCase: LetterCase = 'exact') {
    this.root = root
    this.#letterCase = letterCase
  }

  /** Returns the name that an entry has, or would get, in a directory. */
  nameIn(directory: DirectoryNode, name: string): string {
    if (this.#letterCase === 'exact' || directory.names.has(name)) return name
    const small = name.toLowerCase()
    if (this.#letterCase === 'small') return small
    return [...directory.names.keys()].find((known) => known.toLowerCase() === small) ?? name
  }

  /** @throws ENOTDIR if a part of the path is a file */
  find(path: string, syscall: string): TreeNode | undefined {
    let node: TreeNode | undefined = this.root
    for (const name of namesOf(path)) {
      if (node instanceof FileNode) throw errnoError('ENOTDIR', syscall, path)
      node = node?.names.get(this.nameIn(node, name))
    }
    return node
  }

  /** @throws ENOENT or ENOTDIR if the directory does not exist, EINVAL for the root */
  place(path: string, syscall: string): TreePosition {
    const names = namesOf(path)
    const name = names.pop()
    if (name === undefined) throw errnoError('EINVAL', syscall, path)
    const directory = this.find(names.join('/'), syscall)
    if (!directory) throw errnoError('ENOENT', syscall, path)
    if (directory instanceof FileNode) throw errnoError('ENOTDIR', syscall, path)
    const known = this.nameIn(directory, name)
    return { directory, name: known, node: directory.names.get(known) }
  }

  /** @throws ENOENT or ENOTDIR if there is no such directory */
  directory(path: string, syscall: string): DirectoryNode {
    const node = this.find(path, syscall)
    if (!node) throw errnoError('ENOENT', syscall, path)
    if (node instanceof FileNode) throw errnoError('ENOTDIR', syscall, path)
    return node
  }
}

/**
 * Splits a path into names, without empty ones and `.`. Absolute and relative paths are equivalent
 * on a simulated disk.
 */
export function namesOf(path: string): string[] {
  return path.match(/(?!\.(?:\/|$))[^/]+/g) ?? []
}
