import type { TestEvent } from 'node:test/reporters'

/** Counts the results of tests. A test with subtests counts only if it fails by an error of its own. */
export class Totals {
  #passed = 0
  #failed = 0
  #skipped = 0
  #lastNesting = 0

  add(event: TestEvent): void {
    if (event.type !== 'test:pass' && event.type !== 'test:fail') return
    const { details, nesting, skip, todo } = event.data
    // the result of a test follows those of its subtests
    const hasSubtests = nesting < this.#lastNesting
    this.#lastNesting = nesting
    if ('error' in details && todo === undefined) {
      if (Reflect.get(details.error, 'failureType') !== 'subtestsFailed') this.#failed++
    } else if (skip !== undefined || todo !== undefined) this.#skipped++
    else if (!hasSubtests && details.type !== 'suite') this.#passed++
  }

  /** The closing line of a report, which CI reads. */
  toString(): string {
    return `${this.#passed} passed, ${this.#failed} failed, ${this.#skipped} skipped`
  }
}
