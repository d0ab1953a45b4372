import assert from 'node:assert/strict'
import { it } from 'node:test'
import { withoutOtherNames } from './name-translator.ts'

it('only the names of topics and groups in a sentence can be aliases', () => {
  for (const [text, aliases] of Object.entries({
    'Queue a%b in virtual host c%d has 3 ready messages': '',
    "queue 'my a%b' 3 MiB (ternmq queue purge 'my a%b'), topic c%d 1 MiB (ternmq topic purge c%d)": 'c%d c%d',
    'MQTT session a%b 3 MiB (ternmq session delete a%b)': '',
    'ternmq queue move a%b --topic c%d': 'c%d',
    'ternmq acl grant User:a%b Topic:c%d Sub': 'c%d',
    'Member a%b of group my-user has made no progress in queue 3 of c%d': 'c%d',
    'ternmq offset show my-user c%d': 'c%d',
  }))
    assert.equal((withoutOtherNames(text).match(/\w%\w/g) ?? []).join(' '), aliases, text)
})
