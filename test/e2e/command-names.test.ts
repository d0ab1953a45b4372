import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { aliasNouns, namedVerbsOf, STANDARD_VERBS, verbAliases } from '#ternmq/admin/cli/standard-verbs.ts'
import { nouns } from '#ternmq/server/commands.ts'
import { verbs } from '#ternmq/server/offers.ts'
import { type Ended, ServerProcess } from '../harness/server-process.ts'
import { commandLine } from '../public/product.ts'

/** The standard verbs that a noun lacks, because it has no such action. */
const withoutAction: Readonly<Record<string, string>> = {
  topic: '',
  group: '',
  message: 'create delete',
  offset: 'list create delete',
  client: 'show create delete',
  broker: 'create delete',
  cluster: 'show create delete',
  namesrv: '',
  delay: 'show create delete',
  transaction: 'show create delete',
  dlq: 'show create delete',
  store: 'list show create delete',
  acl: 'show',
  user: '',
  tls: 'list show delete',
  trace: 'list create delete',
  check: 'list show create delete',
  queue: '',
  exchange: '',
  binding: 'show',
  vhost: 'show',
  definitions: 'list show create delete',
  session: 'create',
  retained: 'show create',
  mqtt: 'list create delete',
  device: 'show',
  'cold-read': '',
  lite: 'list create delete',
  controller: 'list create delete',
  container: 'list show create delete',
  rocksdb: 'list show create delete',
  context: '',
}

function run(t: TestContext, line: string): Promise<Ended> {
  return new ServerProcess(t, line.split(' ')).ended
}

describe('list, show, create and delete', () => {
  it('are the first verbs of each noun that has such an action', async () => {
    const { commands } = await commandLine()
    for (const noun of [...Object.keys({ ...nouns, ...aliasNouns }), 'context']) {
      const names = commands.find((each) => each.name() === noun)?.commands.map((each) => each.name()) ?? []
      const present = STANDARD_VERBS.filter((verb) => names.includes(verb))
      const excused = withoutAction[noun]?.split(' ') ?? []
      assert.deepEqual(
        STANDARD_VERBS.filter((verb) => !present.includes(verb) && !excused.includes(verb)),
        [],
        `${noun} needs these verbs, or an entry in withoutAction`,
      )
      assert.deepEqual(names.slice(0, present.length), present, noun)
    }
  })

  it('run the declared commands, which keep their names', () => {
    for (const [noun, aliases] of Object.entries(verbAliases))
      for (const [name, { of }] of Object.entries(aliases)) {
        const declared = verbs.find(
          (each) => each.noun === (aliasNouns[noun]?.of ?? noun) && each.name === of,
        )
        const found = namedVerbsOf(noun, verbs).filter((each) => each.name === name)
        assert.deepEqual(
          found.map(({ verb }) => [verb.name, verb.run]),
          [[of, declared?.run]],
          `${noun} ${name}`,
        )
      }
  })

  it('have help under the typed name [sweep]', async (t) => {
    assert.match((await run(t, 'user show --help')).stdout, /^Usage: ternmq user show \[options\] <username>/)
    assert.match((await run(t, 'topic --help')).stdout, /\n {2}describe <topic> +same as show\n/)
  })
})

it('a mistyped command gets a suggestion only if one is close [sweep]', async (t) => {
  const suggestions = {
    'users list': 'user',
    'topci list': 'topic',
    'list topics': 'a noun first, as in topic list',
    publish: 'message send',
    'queue remove': 'delete',
    'queue publish': 'send',
    'topic descibe': 'describe',
    'context ls': 'list',
    trial: undefined,
    'topic constructor': undefined,
  }
  for (const [line, meant] of Object.entries(suggestions)) {
    const { code, stderr } = await run(t, line)
    assert.equal(code, 2, line)
    assert.match(stderr, /^error: unknown command/)
    assert.equal(/Did you mean (.*)\?/.exec(stderr)?.[1], meant, line)
  }
})

it('ternmq --help fits one screen, and names each command [sweep]', async (t) => {
  const { code, stdout } = await run(t, '--help')
  const lines = stdout.trimEnd().split('\n')
  assert.equal(code, 0)
  assert(lines.length <= 23 && lines.every((line) => line.length <= 80), stdout)
  assert.match(stdout, /\n\n {2}start .*\nternmq help all /s)
  const words = new Set(stdout.split(/[\s,]+/))
  const names = (await commandLine()).commands.map((each) => each.name())
  assert.deepEqual(
    names.filter((name) => !words.has(name)),
    [],
  )
  assert.equal((await run(t, 'help')).stdout, stdout)
  assert.match((await run(t, '--help acl')).stdout, /^Usage: ternmq acl /)
})
