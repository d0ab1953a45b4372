import type { YamlValue } from '../formats/yaml/yaml-value.ts'

/** A difference between a broker and a file. */
export interface Change {
  readonly change: 'create' | 'change' | 'delete'
  /** `topic`, `group`, `user`, `right`, `default right`, or a kind of a module. */
  readonly what: string
  readonly name: string
  readonly before: object | undefined
  readonly now: object | undefined
}

/** The options for applying a cluster file to a broker. */
export interface ApplyRules {
  readonly prune: boolean
  readonly setPasswords: boolean
}

export interface ModuleChange extends Change {
  readonly brokerName: string
  /** The entry in the file, for the position in an error. */
  readonly entry?: YamlValue | undefined
  /** How many messages the change deletes. */
  readonly messages?: number | undefined
  /** The topic that the change creates for a stream. */
  readonly streamTopic?: string | undefined
  apply(): Promise<unknown>
}
