import type { LiveOffsets } from '../../../store/sizes/live-offsets.ts'

const PAGE_IDS = 65_536
const WORD_IDS = 32

/** A page keeps up to this many ids as a list. With more, it becomes a bitmap. */
const LISTED_MAX = 256

type Page = number[] | Int32Array

/** The set of live message ids: ranges added in any order, plus all ids from `end` on. */
export class LiveIds implements LiveOffsets {
  first: number
  readonly #end: number
  readonly #pages = new Map<number, Page>()

  constructor(end: number) {
    this.first = end
    this.#end = end
  }

  add(from: number, end: number): void {
    this.first = Math.min(this.first, from)
    for (let id = from; id < end; ) {
      const [index, at] = [Math.floor(id / PAGE_IDS), id % PAGE_IDS]
      const count = Math.min(end - id, PAGE_IDS - at)
      this.#pages.set(index, withRange(this.#pages.get(index) ?? [], at, at + count))
      id += count
    }
  }

  has(id: number): boolean {
    return this.countIn(id, id + 1) > 0
  }

  countIn(from: number, end: number): number {
    let count = Math.max(end - Math.max(from, this.#end), 0)
    const decidedEnd = Math.min(end, this.#end)
    for (let base = from - (from % PAGE_IDS); base < decidedEnd; base += PAGE_IDS) {
      const page = this.#pages.get(base / PAGE_IDS)
      if (page) count += countOf(page, Math.max(from - base, 0), Math.min(decidedEnd - base, PAGE_IDS))
    }
    return count
  }
}

function withRange(page: Page, from: number, end: number): Page {
  if (!Array.isArray(page)) {
    for (let at = from; at < end; at = nextWord(at))
      page[at >> 5] = (page[at >> 5] as number) | maskOf(at, end)
    return page
  }
  if (page.length + end - from <= LISTED_MAX) {
    for (let at = from; at < end; at++) if (!page.includes(at)) page.push(at)
    return page
  }
  const bits = new Int32Array(PAGE_IDS / WORD_IDS)
  for (const at of page) withRange(bits, at, at + 1)
  return withRange(bits, from, end)
}

function countOf(page: Page, from: number, end: number): number {
  let count = 0
  if (Array.isArray(page)) for (const at of page) count += Number(at >= from && at < end)
  else
    for (let at = from; at < end; at = nextWord(at))
      count += bitCount((page[at >> 5] as number) & maskOf(at, end))
  return count
}

function nextWord(at: number): number {
  return (at | (WORD_IDS - 1)) + 1
}

/** Returns the bit mask of a range within its first 32-bit word. Shifts count modulo 32. */
function maskOf(from: number, end: number): number {
  return (-1 >>> (WORD_IDS - Math.min(end - from, WORD_IDS))) << from
}

/** Counts the set bits of a word (Hacker's Delight, 5-1). */
function bitCount(word: number): number {
  const pairs = word - ((word >>> 1) & 0x5555_5555)
  const nibbles = (pairs & 0x3333_3333) + ((pairs >>> 2) & 0x3333_3333)
  return Math.imul((nibbles + (nibbles >>> 4)) & 0x0f0f_0f0f, 0x0101_0101) >>> 24
}
