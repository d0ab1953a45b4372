import assert from 'node:assert/strict'
import { it } from 'node:test'
import { TestCli } from '../harness/test-cli.ts'

it('message send --file counts the lines of a long file, only on a terminal', async () => {
  const cli = new TestCli()
  cli.files.set('orders.txt', 'order\n'.repeat(2500))
  const words = ['message', 'send', 'orders', '--file', 'orders.txt', '--dry-run']
  assert.equal((await cli.run(...words)).error, '')
  cli.isTerminal = true
  const { error, out } = await cli.run(...words)
  assert.deepEqual(error.split('\r\u001b[K'), ['', '1000 lines read', '2000 lines read', ''])
  assert.match(out, /^Found 2,?500 valid messages/)
})
