import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { BackupSettings } from '../../backup/backup-settings.ts'
import { configOf, TestMachine } from '../../backup/test-kit/test-backups.ts'
import { replaceFileSync } from '../../base/atomic-file.ts'
import { SILENT_LOG } from '../../base/silent-log.ts'
import { allLogDirs } from '../../store/store-settings.ts'
import { readConfig } from '../config/config.ts'
import { backupSettingsOf } from './backup-settings.ts'

function settingsOf(file: Record<string, string>, { host } = new TestMachine()): BackupSettings {
  const given = { paths: { file: '', 'run time': '' }, flags: {}, environment: {}, runTime: {}, file }
  return backupSettingsOf(host, readConfig(given, SILENT_LOG).config)
}

describe('the settings of a backup', () => {
  it('name the files that the broker uses', () => {
    const paths = { plainAclFile: '/acl.yml', tlsServerKeyPath: '/tls.key', kvConfigPath: '/missing.json' }
    const named = (aclEnable: string): string[] =>
      Object.values(settingsOf({ ...paths, aclEnable }).namedFiles)
        .flat()
        .filter(Boolean)
    assert.deepEqual([named('true'), named('false')], [['/acl.yml', '/tls.key'], ['/tls.key']])
  })

  it('bring back the files of devices, and a folder of definitions', async () => {
    const machine = new TestMachine()
    await machine.broker().send({ topic: 't', body: 'x' })
    const paths = ['/acl', '/defs/a.json', '/defs/b.json', '/passwd']
    machine.disk.mkdirSync('/defs')
    for (const path of [...paths, '/defs/notes']) replaceFileSync(machine.disk, path, Buffer.from(path))
    const { namedFiles } = settingsOf(
      { mqttAclFile: '/acl', mqttPasswordFile: '/passwd', amqpDefinitionsFile: '/defs' },
      machine,
    )
    await machine.backup({ config: configOf('/store', { namedFiles }) })
    const { settingFiles } = await machine.restore('/new')
    assert.deepEqual(settingFiles.map(({ was }) => was).sort(), paths)
  })

  it('find the folders of a member of a shard', () => {
    const dir = 'shard-1/replica-2'
    const store = settingsOf({ storePathRootDir: '/store', storePathCommitLog: '/a,/b' }).storeAt(dir)
    assert.deepEqual([store.rootDir, ...allLogDirs(store)], [`/store/${dir}`, `/a/${dir}`, `/b/${dir}`])
  })
})
