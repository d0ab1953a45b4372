import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MqError } from '../../base/errors.ts'
import type { Client } from '../../client/index.ts'
import { verbs } from '../../server/offers.ts'
import type { StoreTool } from '../store-tool.ts'
import type { VerbContext } from '../verb.ts'
import { ClusterPlan } from '../verbs/cluster-plan.ts'
import type { CliEnvironment } from './environment.ts'
import { ExitCode, runVerb } from './run-verb.ts'

const client = { close: async () => undefined } as Partial<Client> as Client

/** Messages of a verb that is refused: in a script, and on a terminal. */
async function refusals(
  words: string,
  given: Readonly<Record<string, string>>,
  answer = '',
): Promise<readonly string[]> {
  const verb = verbs.find(({ noun, name }) => `${noun} ${name}`.trim() === words)
  assert(verb, words)
  const texts: string[] = []
  for (const isTerminal of [false, true]) {
    const environment = {
      isTerminal,
      isErrorTerminal: false,
      width: 80,
      variables: {},
      dialects: [],
      connect: async () => client,
      storeTool: async () => ({}) as StoreTool,
      writeError: (text: string) => texts.push(text),
      ask: async (question: string) => {
        texts.push(question)
        return answer
      },
    } as Partial<CliEnvironment> as CliEnvironment
    const options = { namesrv: '', isJson: false, isSure: false }
    assert.equal(await runVerb(verb, given, { options, environment }), ExitCode.USAGE)
  }
  return texts
}

describe('a verb that must be confirmed', () => {
  const table: readonly [string, Readonly<Record<string, string>>, string, string][] = [
    ['acl delete-user', { username: 'a' }, 'This deletes user a and its permissions.', 'a'],
    ['acl revoke', { subject: 'User:a' }, 'This removes all permissions of User:a.', 'User:a'],
    [
      'acl revoke',
      { subject: 'User:a', resource: 'Topic:t' },
      'This removes the permissions for Topic:t of User:a.',
      'User:a',
    ],
    [
      'apply',
      { file: 'f.yaml', prune: 'true' },
      'This deletes all topics, groups, users and permissions that are not in f.yaml.',
      'f.yaml',
    ],
    [
      'controller forget',
      { controller: '127.0.0.1:1', name: 'b' },
      'This removes all replicas of b from the controller.',
      'b',
    ],
    [
      'container remove-broker',
      { container: '127.0.0.1:1', identity: 'c:b:0' },
      'This stops broker c:b:0.',
      'c:b:0',
    ],
  ]
  for (const [words, given, effect, name] of table) {
    it(`shows its effect: ${words} ${Object.values(given).join(' ')}`, async (t) => {
      t.mock.method(ClusterPlan, 'of', async () => Object.create({ plans: [], moduleChanges: [] }))
      assert.deepEqual(await refusals(words, given), [
        `ternmq: ${effect} Add --yes to confirm.\n`,
        `${effect} Type ${name} to confirm: `,
        'ternmq: Not confirmed. Nothing was changed.\n',
      ])
    })
  }

  it('does not repeat the warnings of its question', async (t) => {
    let count = 0
    t.mock.method(ClusterPlan, 'of', async ({ warn }: VerbContext) => {
      warn('old')
      if (count++ < 2) return Object.create({ plans: [], moduleChanges: [] })
      warn('new')
      throw new MqError('invalidParameter', 'end')
    })
    const [, , before, , ...after] = await refusals('apply', { file: 'f.yaml', prune: 'true' }, 'f.yaml')
    assert.deepEqual([before, after], ['ternmq: old\n', ['ternmq: new\n', 'ternmq: end\n']])
  })

  it('asks for y instead of a name if no data is lost', async () => {
    const [refused, question] = await refusals('store rebuild', { dir: 'data' })
    const effect = 'Queues and index of data will be rebuilt from the log; messages stay.'
    assert.equal(refused, `ternmq: ${effect} Add --yes to confirm.\n`)
    assert.equal(question, `${effect} Continue? (y/N) `)
  })
})
