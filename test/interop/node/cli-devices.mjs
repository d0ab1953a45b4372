// Checks of the commands for the users and rules of devices. They are a part of cli.mjs.
import assert from 'node:assert/strict'

const ACL_FILE = 'devices.acl'

/** The words after `device`, and what TernMQ's result has. */
const STEPS = [
  [['import', '--acl-file', ACL_FILE], /"entries":1/],
  [['set-password', 'ann', '--password', 'secret'], /was set/],
  [['users'], /"ann"/],
  [['add-rule', 'deny', 'a', '--all'], /was added/],
  [['rules'], /"deny"/],
  [['test', 'a', '--username', 'ann'], /deny a/],
  [['delete-rule', 'deny', 'a', '--all'], /was deleted/],
  [['delete-user', 'ann', '--yes'], /was deleted/],
]

export function deviceChecks({ cli, isTernmq }) {
  return {
    async devices() {
      cli.files.set(ACL_FILE, 'pattern readwrite #')
      for (const [words, expected] of STEPS) {
        if (isTernmq) assert.match(JSON.stringify(await cli.value('device', ...words)), expected)
        else assert.match(await cli.fail('device', ...words), /Only TernMQ brokers/)
      }
    },
  }
}
