import { INDENTED_JSON } from '../../base/saved-state.ts'
import { StateFile, StoreFile } from '../../base/store-file.ts'
import { TRENDS_FOLDER } from '../../monitoring/trends/trend-settings.ts'
import { ROLE_FILE } from './stored-role.ts'

export const SETTINGS_FILE = new StateFile<object>('config/dynamic.json', {
  about: 'broker settings that were changed at run time',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  mayBeDeleted: true,
  codec: INDENTED_JSON,
})

export const MACHINE_FILE = new StateFile<object>('ternmq/machine.json', {
  about:
    'the [members of this machine](clusters.md#machines), so that they start while the catalogue is down',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  codec: INDENTED_JSON,
})

export const REMOVED_FOLDER = new StoreFile('removed/', {
  about: 'stores of [members that have left this machine](../operations/scaling.md#remove-a-broker-group)',
  detectedBy: 'nothing',
  repairedFrom: 'nowhere',
  backup: 'leftOut',
})

export const NAMESRV_AUDIT_FOLDER = new StoreFile('namesrv/audit/', {
  about: '[audit log](../tools/audit-log.md#files) of the NameServer',
  detectedBy: 'nothing',
  repairedFrom: 'nowhere',
})

export const ASIDE_FOLDER = new StoreFile('ternmq/aside/', {
  about: 'misplaced files that `ternmq store rebuild` has moved out of `consumequeue/`',
  detectedBy: 'nothing',
  repairedFrom: 'nowhere',
  backup: 'leftOut',
})

export const GIT_IGNORE_FILE = new StoreFile('.gitignore', {
  about: 'keeps a new store out of git',
  detectedBy: 'nothing',
  repairedFrom: 'nowhere',
  backup: 'leftOut',
})

/** The store files that the server layer declares. */
export const serverFiles: readonly StoreFile[] = [
  ROLE_FILE,
  SETTINGS_FILE,
  MACHINE_FILE,
  REMOVED_FOLDER,
  NAMESRV_AUDIT_FOLDER,
  ASIDE_FOLDER,
  TRENDS_FOLDER,
  GIT_IGNORE_FILE,
]
