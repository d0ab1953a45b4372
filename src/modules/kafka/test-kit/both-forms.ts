import { it, type TestContext } from 'node:test'

/** How a topic stores the batches of Kafka's producers. */
export type BatchForm = 'single' | 'whole'

export function itInBothForms(name: string, test: (t: TestContext, form: BatchForm) => Promise<void>): void {
  for (const form of ['single', 'whole'] as const) it(`${form}: ${name}`, (t) => test(t, form))
}
