// Both brokers read the same password file and ACL file.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { mosquittoTool } from '#ternmq/test/harness/mosquitto.ts'
import { runTool } from '#ternmq/test/harness/run-tool.ts'
import { atLevels, RETAIN } from './scene.mjs'

const HASHES = { service: 'sha512-pbkdf2', lamp: 'sha512' }

/** The first level is the name of a check. */
const ACL = `pattern marker/#
pattern +/users/%u/#
pattern write +/clients/%c

user service
topic #

user lamp
topic read +/news/#
topic deny +/news/secret
`

const as = (username) => ({ username, password: `password of ${username}` })

/** Writes the files, and returns the settings of both brokers. */
export async function userFiles(dir) {
  const [passwords, acl] = [join(dir, 'passwords'), join(dir, 'acl')]
  await writeFile(acl, ACL)
  await writeFile(passwords, '', { mode: 0o600 })
  for (const [user, hash] of Object.entries(HASHES))
    await runTool(mosquittoTool('passwd'), ['-H', hash, '-b', passwords, user, as(user).password], dir)
  return {
    ternmq: { mqttPasswordFile: passwords, mqttAclFile: acl },
    mosquitto: { password_file: passwords, acl_file: acl, allow_anonymous: false },
  }
}

/** An ACL file without a password file. */
export async function namesOnly(dir) {
  const acl = join(dir, 'acl')
  await writeFile(acl, ACL)
  return { ternmq: { mqttAclFile: acl, mqttTrustUserNames: true }, mosquitto: { acl_file: acl } }
}

export const nameChecks = atLevels([4, 5], {
  async names(s) {
    const [lamp, anonymous] = [await s.subscriber('#', { username: 'lamp' }), await s.subscriber('#')]
    const service = await s.connect({ username: 'service', password: 'any' })
    for (const topic of ['users/other', 'users/lamp/state', 'news/public'])
      await service.publish(topic, topic)
    await lamp.gets(['users/lamp/state', 'news/public'])
    await anonymous.gets([])
  },
})

export const reloadChecks = {
  async sighup(s) {
    const { dir, hangUp } = s.broker
    const passwd = (flag, ...words) =>
      runTool(mosquittoTool('passwd'), [flag, join(dir, 'passwords'), ...words], dir)
    const added = as('added')
    await passwd('-b', added.username, added.password)
    await hangUp('mqttPasswordFile imported')
    const [removed, lamp] = [await s.connect(added), await s.subscriber('#', as('lamp'))]

    await passwd('-D', added.username)
    await writeFile(join(dir, 'acl'), ACL.replace('read +/news/#', 'read +/weather/#'))
    await hangUp('mqttPasswordFile imported')
    await assert.rejects(s.connect(added), { code: 0x87 })
    await removed.closed
    // the other users keep their connections and subscriptions, with the new rules
    const service = await s.connect(as('service'))
    for (const topic of ['news/public', 'weather/today']) await service.publish(topic, topic)
    await lamp.gets(['weather/today'])

    await passwd('-b', added.username, added.password)
    await hangUp('mqttPasswordFile imported')
    await s.connect(added)
  },
}

export const userChecks = atLevels([4, 5], {
  async login(s) {
    for (const login of [{}, as('nobody'), { ...as('lamp'), password: 'wrong' }])
      await assert.rejects(s.connect(login), { code: s.level === 5 ? 0x87 : 5 })
  },

  async read(s) {
    const [service, live] = [await s.connect(as('service')), await s.subscriber('#', as('lamp'))]
    for (const topic of ['users/other', 'news/secret', 'news/public'])
      await service.publish(topic, topic, RETAIN)
    for (const lamp of [live, await s.subscriber('#', as('lamp'))]) await lamp.gets(['news/public'])
  },

  async write(s) {
    const service = await s.subscriber('#', as('service'))
    const lamp = await s.connect({ ...as('lamp'), clientId: s.name })
    for (const topic of ['news/public', 'users/other', 'clients/other']) {
      const denied = lamp.publish(topic, topic)
      // MQTT 3.1.1 has no negative acknowledgement
      await (s.level === 5 ? assert.rejects(denied, { code: 0x87 }) : denied)
    }
    const allowed = ['users/lamp/state', `clients/${s.name}`]
    for (const topic of allowed) await lamp.publish(topic, topic)
    await service.gets(allowed)
  },
})
