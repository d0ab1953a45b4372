import { useSyncExternalStore } from 'react'
import { chinese } from './chinese.ts'

export type Language = 'en' | 'zh'

/** An English text of the page. The compiler accepts only those that have a translation. */
export type Phrase = keyof typeof chinese

const STORAGE_KEY = 'ternmq-language'

const listeners = new Set<() => void>()
let language: Language = (storage()?.getItem(STORAGE_KEY) ?? navigator.language).startsWith('zh')
  ? 'zh'
  : 'en'

/** Translates a text, and fills in its `{placeholders}`. */
export function t(phrase: Phrase, values: Readonly<Record<string, string>> = {}): string {
  const text: string = language === 'zh' ? chinese[phrase] : phrase
  return text.replace(/\{(\w+)\}/g, (whole, name: string) => values[name] ?? whole)
}

/** The language as a tag of BCP 47. */
export function locale(): string {
  return language === 'zh' ? 'zh-CN' : 'en'
}

export function setLanguage(next: Language): void {
  language = next
  storage()?.setItem(STORAGE_KEY, next)
  for (const listener of listeners) listener()
}

/** Renders a component again when the language changes. */
export function useLanguage(): Language {
  return useSyncExternalStore(subscribe, () => language)
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener)
  return () => listeners.delete(listener)
}

/** Undefined in a browser that blocks it. A choice then lasts until the page is closed. */
function storage(): Storage | undefined {
  try {
    return localStorage
  } catch (error) {
    if (error instanceof DOMException) return undefined
    throw error
  }
}
