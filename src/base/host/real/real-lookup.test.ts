import assert from 'node:assert/strict'
import dns from 'node:dns'
import { describe, it, type TestContext } from 'node:test'
import { realLookup } from './real-lookup.ts'

interface Question {
  readonly name: string
  readonly answer: (error: Error | null, found?: { address: string }[]) => void
}

function questionsOf(t: TestContext): Question[] {
  const questions: Question[] = []
  const lookup = (name: string, _options: unknown, answer: Question['answer']): void =>
    void questions.push({ name, answer })
  t.mock.method(dns, 'lookup', lookup)
  return questions
}

describe('realLookup', () => {
  it('asks once for a name while DNS does not respond, and asks for other names meanwhile', async (t) => {
    const questions = questionsOf(t)
    const waiting = [realLookup('gone.test'), realLookup('gone.test'), realLookup('gone.test')]
    const other = realLookup('here.test')
    assert.deepEqual(
      questions.map(({ name }) => name),
      ['gone.test', 'here.test'],
    )
    questions[1]?.answer(null, [{ address: '10.0.0.2' }])
    assert.deepEqual(await other, ['10.0.0.2'])
    questions[0]?.answer(new Error('no response'))
    await Promise.all(waiting.map((each) => assert.rejects(each, /no response/)))
  })

  it('keeps neither a failure nor an address', async (t) => {
    const questions = questionsOf(t)
    const failing = realLookup('moving.test')
    questions[0]?.answer(new Error('not yet'))
    await assert.rejects(failing, /not yet/)
    for (const address of ['10.0.0.1', '10.0.0.2']) {
      const found = realLookup('moving.test')
      questions.at(-1)?.answer(null, [{ address }])
      assert.deepEqual(await found, [address])
    }
  })
})
