import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { FileCatalogue } from '../../base/file-catalogue.ts'
import { StoreFile } from '../../base/store-file.ts'
import { modules } from '../modules.ts'
import { fileCatalogueOf } from './catalogue.ts'

const catalogue = fileCatalogueOf(modules)

const ABOUT_LOG = 'positions queues queue-ends queue-file-size log-folders settled-damage unsaved sync-failed'

function own(names: string): string[] {
  return names.split(' ').map((name) => `ternmq/${name}`)
}

function withFile(file: StoreFile): FileCatalogue {
  return fileCatalogueOf([...modules, { features: [{ name: 'test', files: [file], create: () => ({}) }] }])
}

describe('the catalogue of store files', () => {
  it('gives files the fates in backups that they have in TernMQ 0.2.0', () => {
    const local = 'reserve reserve-start name-refused raft expired aside restored restored-marks lock-owner-1'
    const pathsByFate = {
      leftOut: own(
        `${ABOUT_LOG} ${local} positions.bak clock.twin twins/topics.json clock.tmp timers/run.part unknown.tmp`,
      ),
      restoredFirst: own('holes holes.bak cut/1 format.json'),
      copied: [
        ...own('epochs.json role.json group.json broker-name group-name log-cut.json clock'),
        ...own('journal/1 timers/snapshot dedup/1 audit/1 unknown queues2 rafts/1 later/positions'),
        ...['config/unknown.json', 'config/dynamic.json', 'auth/secret.key', 'auth/ternmq/journal/1'],
        ...['namesrv/kvConfig.json', 'namesrv/auth/secret.key', 'tls/self-signed.pem'],
      ],
    }
    for (const [fate, paths] of Object.entries(pathsByFate))
      for (const path of paths) assert.equal(catalogue.backupPolicyOf(path), fate, path)
  })

  it('names what replicas remove and copy', () => {
    const sorted = (files: StoreFile[]): string[] => files.map(({ path }) => path).sort()
    assert.deepEqual(sorted(catalogue.removedBy('truncation')), own('caught-up.json timers'))
    assert.deepEqual(sorted(catalogue.removedBy('logReset')), [
      'consumequeue',
      'index',
      ...own(
        `${ABOUT_LOG} holes epochs.json checksums entry-checksums time-index scrub damage.json segment-manifest segment-runs`,
      ).sort(),
    ])
    assert.deepEqual(catalogue.foldersForFollowers, own('timers dedup'))
  })

  it("has the files of a protocol's features", () => {
    const files = withFile(
      new StoreFile('ternmq/test/', {
        about: '',
        detectedBy: 'nothing',
        repairedFrom: 'scratch',
        backup: 'leftOut',
        toFollowers: true,
      }),
    )
    assert.equal(files.backupPolicyOf('ternmq/test/1'), 'leftOut')
    assert.ok(files.foldersForFollowers.includes('ternmq/test'))
  })

  it('refuses declarations that overlap or cannot be followed', () => {
    const wrong = [
      ['ternmq/clock', {}, /declared twice/],
      ['ternmq/timers/own', {}, /declared twice/],
      ['sessions', {}, /to be backed up/],
      ['ternmq/sessions', { toFollowers: true }, /must be a folder/],
      ['ternmq/session-*', { removedBy: 'logReset' }, /must have a fixed name/],
    ] as const
    for (const [path, rules, message] of wrong)
      assert.throws(
        () =>
          withFile(
            new StoreFile(path, { about: '', detectedBy: 'nothing', repairedFrom: 'scratch', ...rules }),
          ),
        message,
      )
  })
})
