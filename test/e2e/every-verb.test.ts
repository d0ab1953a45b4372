import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { verbs } from '#ternmq/server/offers.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'
import { wordsFor } from './verb-samples.ts'

function isJsonDocument(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}

/** Whether the output is one JSON document, or one per line. */
function isJson(out: string): boolean {
  return isJsonDocument(out) || out.trimEnd().split('\n').every(isJsonDocument)
}

describe('every verb', () => {
  it('prints JSON, or an error with an exit code', async (t) => {
    const system = await TestSystem.start(t)
    const cli = new TestCli(system)
    await cli.run('topic', 'create', 'orders', '--queues', '2')
    await untilTopic(await system.client(), 'orders')
    await cli.run('group', 'create', 'billing')
    await cli.run('message', 'send', 'orders', 'm')
    await cli.run('export', '--file', 'cluster.yaml')
    // verbs that delete run last; wipe-write would stop all others from sending
    const inOrder = verbs
      .filter(({ name }) => name !== 'wipe-write')
      .toSorted((one, other) => Number(Boolean(one.destroys)) - Number(Boolean(other.destroys)))
    const succeeded: string[] = []
    for (const verb of inOrder) {
      const words = wordsFor(verb)
      const { out, error, exitCode } = await cli.run(...words, '--json')
      const shown = `ternmq ${words.join(' ')}: ${exitCode} ${out} ${error}`
      assert(out === '' || isJson(out), shown)
      assert(exitCode === 0 || error !== '' || verb.noun === 'check', shown)
      if (exitCode === 0) succeeded.push(`${verb.noun} ${verb.name}`)
      else if (verb.noun !== 'check') assert.match(error, /^ternmq: \S.* \S+/, shown)
      assert([0, 1, 2, 3].includes(exitCode), shown)
    }
    assert(succeeded.length > 60, `these succeeded: ${succeeded.join(', ')}`)
  })

  it('has exit code 0 for success, 1 for failures, 2 for a wrong command line, and the state for checks', async (t) => {
    const cli = new TestCli(await TestSystem.start(t))
    const codes: [string[], number][] = [
      [['topic', 'list'], 0],
      [['topic', 'status', 'nothing'], 1],
      [['topic', 'list', '-n', '127.0.0.1:1'], 1],
      [['controller', 'metadata', '127.0.0.1:1'], 1],
      [['message', 'print', 'orders', '--max', 'many'], 2],
      [['topic', 'delete', 'orders'], 2],
      [['apply', 'nowhere.yaml'], 1],
      [['check', 'brokers', '--warn', '100', '--critical', '100'], 0],
      [['check', 'lag', 'nobody'], 3],
      [['check', 'lag', 'nobody', '-n', '127.0.0.1:1'], 3],
      [['mqadmin', 'nothing'], 2],
      [['mqadmin', 'topicList', '-x'], 2],
      [['mqadmin', 'help'], 0],
    ]
    for (const [words, wanted] of codes) {
      const { exitCode, error } = await cli.run(...words)
      assert.equal(exitCode, wanted, `${words.join(' ')}: ${error}`)
    }
  })

  it('says what to do next after an error', async (t) => {
    const cli = new TestCli(await TestSystem.start(t))
    cli.files.set('list.yaml', 'topics: [')
    cli.files.set('table.json', '{}')
    cli.files.set('wrong.yaml', 'topics: { t: { readQueues: 0 } }')
    const said: [string, RegExp][] = [
      [
        'topic list -n 127.0.0.1:1',
        /127\.0\.0\.1:1: ECONNREFUSED\)\n {2}Is a NameServer running at .*NAMESRV_ADDR/,
      ],
      ['topic status nothing', /nothing does not exist\n {2}ternmq topic list .* topic create/],
      ['group progress nobody', /group nobody does not exist\n {2}ternmq group list/],
      ['offset reset nobody orders --to earliest', /./],
      ['broker list --cluster other', /Registered brokers: broker-a of DefaultCluster/],
      ['broker set listenPort 1', /at the start .*\n {2}Set it in the settings file/],
      ['controller metadata 127.0.0.1:1', /ECONNREFUSED\n {2}Is that server running/],
      ['acl users', /does not support AUTH_LIST_USER\n {2}.*authenticationEnabled/],
      ['message print orders --from yesterday', /--from: "yesterday" is not a time/],
      ['apply nowhere.yaml', /file nowhere\.yaml does not exist/],
      ['apply list.yaml', /list\.yaml:1:10: this is not valid YAML: .* bracket is not closed/],
      ['apply wrong.yaml', /wrong\.yaml:1:16: topics\.t\.readQueues must be an integer from 1 to 65536/],
      ['topic create-many table.json', /table\.json:1:1: the content must be a list such as \[\{"topicName"/],
      ['transaction resume abc', /ternmq transaction parked/],
      // the unique id of a message
      ['transaction resume 7F0000010670EA43F5076DD052FC0001', /use the offsetId .*ternmq transaction parked/],
      ['store check /nowhere', /not a store: .*storePathRootDir/],
      ['mqadmin topicStatus', /-t is missing\nmqadmin topicStatus/],
      ['mqadmin topicStats', /ternmq mqadmin help lists all/],
      ['topic remap nothing', /ternmq topic static nothing --queues/],
    ]
    for (const [words, wanted] of said) {
      const { error, exitCode } = await cli.run(...words.split(' '))
      assert.match(error, wanted, words)
      assert.notEqual(exitCode, 0, words)
    }
  })
})
