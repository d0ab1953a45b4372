import assert from 'node:assert/strict'
import { it } from 'node:test'
import { crc32 } from 'node:zlib'
import { SecretBox } from '../auth/secret-box.ts'
import { SharedSecretBox } from '../auth/shared-secret-box.ts'
import { SeededRandom } from '../base/host/simulated/seeded-random.ts'
import { runToEnd } from '../base/steps.ts'
import { CatalogueTable } from '../broker/tables/catalogue/catalogue-table.ts'
import { textsOf } from '../broker/tables/metadata/journal-lines.ts'
import { deviceHashOf } from '../modules/mqtt/model/devices/device-hash.ts'
import { canHaveHashes, decryptingHashes, encryptingHashes, keyFolderOf } from './encrypted-hashes.ts'
import { fileWith } from './state-files.ts'

it('hides the hashes of a file that ends at any byte, and shows them again', () => {
  const random = new SeededRandom(1)
  const key = Buffer.from(random.bytes(32).toString('base64'))
  const box = SecretBox.ofFile(key)
  const { fileName, journalKind } = new CatalogueTable(() => undefined)
  const secrets = [
    deviceHashOf('a', random),
    new SharedSecretBox('').seal('u', { password: 'b' }),
    `$key$${box.sealDeterministically('c')}`,
  ]
  const lines = secrets.flatMap((text) => [
    'oé',
    journalKind + JSON.stringify({ text: JSON.stringify({ text }) }),
  ])
  const whole = Buffer.from(
    lines.map((line) => `${crc32(line).toString(16).padStart(8, '0')} ${line}\n`).join(''),
  )
  for (const path of [
    'ternmq/journal/1',
    'auth/ternmq/journal/1',
    `config/${fileName}.bak`,
    'namesrv/auth/config/users.json',
  ]) {
    const all = [{ path: `${keyFolderOf(path)}secret.key`, bytes: key.length, file: fileWith(key) }]
    assert.ok(canHaveHashes(path))
    for (let end = 0; end <= whole.length; end++) {
      const plain = whole.subarray(0, end)
      const { content } = runToEnd(encryptingHashes(path, plain, all))
      for (const secret of secrets) assert.ok(!content.includes(secret.slice(20, 32)))
      if (path.includes('journal')) assert.equal([...textsOf(content)].length, [...textsOf(plain)].length)
      assert.deepEqual(runToEnd(decryptingHashes(path, content, (sealed) => box.open(sealed))), plain)
    }
  }
})
