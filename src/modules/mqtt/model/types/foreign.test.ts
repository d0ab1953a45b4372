import assert from 'node:assert/strict'
import { it } from 'node:test'
import { SeededRandom } from '../../../../base/host/simulated/seeded-random.ts'
import { nameOfRoutingKey, routingKeyOfName, validNameOf } from './foreign.ts'
import { isValidName } from './names.ts'

const PIECES = [
  'a',
  '.',
  '/',
  '+',
  '#',
  '%',
  '2',
  'B',
  '3',
  '25',
  '%2B',
  '%23',
  '%25',
  '%2b',
  '$',
  'é',
  '\n',
  ' ',
]

it('each MQTT name leads back from its routing key, and each key from its name', () => {
  const random = new SeededRandom(1)
  for (let round = 0; round < 20_000; round++) {
    const text = Array.from({ length: random.u32() % 8 }, () => PIECES[random.u32() % PIECES.length]).join('')
    if (isValidName(text)) assert.equal(nameOfRoutingKey(routingKeyOfName(text)), text)
    const name = validNameOf(text)
    if (name === undefined) assert.match(text, /^$|^\$|\n|^[^.]*[+#]/)
    else assert.deepEqual([isValidName(name), routingKeyOfName(name)], [true, text])
  }
})

it('the alias of a topic has no escapes', () => {
  assert.equal(routingKeyOfName('logs%23/a%23/50%'), 'logs%23.a#.50%')
})
