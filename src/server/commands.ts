import { coreNouns, coreShortcuts } from '../admin/cli/words.ts'
import type { ModuleTools, Verb } from '../admin/verb.ts'
import type { Module } from '../modules/contract/module.ts'
import { toolLoaders, verbFiles } from './generated/lazy-index.ts'
import { modules } from './modules.ts'

const allModules: readonly Module[] = modules

export const nouns: Readonly<Record<string, string>> = Object.assign(
  {},
  coreNouns,
  ...allModules.map((each) => each.nouns),
)

export const shortcuts: Readonly<Record<string, string>> = Object.assign(
  {},
  coreShortcuts,
  ...allModules.map((each) => each.shortcuts),
)

/** Whether a command-line word selects admin commands: a noun such as `topic`, or a shortcut such as `doctor`. */
export function isVerbWord(word: string): boolean {
  return Object.hasOwn(nouns, word) || Object.hasOwn(shortcuts, word)
}

/** Loads only the admin commands under one noun or shortcut, which keeps startup fast. */
export async function verbsOf(word: string | undefined): Promise<readonly Verb[]> {
  const loaders = word !== undefined && Object.hasOwn(verbFiles, word) ? verbFiles[word] : undefined
  const loaded = await Promise.all(loaders?.map((load) => load()) ?? [])
  return loaded.flat().filter(({ noun, name }) => (noun || name) === word)
}

export async function allVerbs(): Promise<Verb[]> {
  return (await Promise.all(Object.keys({ ...nouns, ...shortcuts }).map(verbsOf))).flat()
}

export function loadModuleTools(): Promise<ModuleTools[]> {
  return Promise.all(toolLoaders.map((load) => load()))
}
