import { accessSync, constants, existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** Programs that suites require besides Node.js, with their Debian packages. */
const packages = {
  'mkfs.ext4': 'e2fsprogs',
  'mkfs.btrfs': 'btrfs-progs',
  mount: 'mount',
  umount: 'mount',
  losetup: 'mount',
  dd: 'coreutils',
  fallocate: 'util-linux',
  perl: 'perl-base',
  unshare: 'util-linux',
  nsenter: 'util-linux',
  ip: 'iproute2',
  ss: 'iproute2',
  python3: 'python3-venv',
} as const

export type Tool = keyof typeof packages

/** Other requirements of suites, with functions that check them. */
const abilities = {
  root: () => process.getuid?.() === 0,
  'permission to mount': mayMount,
  'btrfs support of the kernel': () => /\tbtrfs$/m.test(readFileSync('/proc/filesystems', 'utf8')),
  'loop devices': () => existsSync('/dev/loop-control'),
} as const

export type Need = Tool | keyof typeof abilities

/** Linux's CAP_SYS_ADMIN. In a container, root may lack it. */
const MOUNT_CAPABILITY = 21n

/** Directories of programs that may be missing in a user's PATH. */
const MORE_FOLDERS = ['/usr/local/sbin', '/usr/sbin', '/sbin']

/** Returns the missing requirements, with the packages to install. */
export function missingOf(needs: readonly Need[]): string[] {
  if (process.platform !== 'linux') return [`Linux (this is ${process.platform})`]
  return needs.flatMap((need) => {
    if (isAbility(need)) return abilities[need]() ? [] : [need]
    return pathOf(need) === undefined ? [`${need} (install the Debian package ${packages[need]})`] : []
  })
}

/** Path of a program; undefined if it is not installed. */
export function pathOf(tool: Tool): string | undefined {
  const folders = [...(process.env.PATH ?? '').split(':'), ...MORE_FOLDERS].filter((each) => each !== '')
  return folders.map((folder) => join(folder, tool)).find(isProgram)
}

function isAbility(need: Need): need is keyof typeof abilities {
  return need in abilities
}

function mayMount(): boolean {
  const [, digits = '0'] = /^CapEff:\s*([0-9a-f]+)/m.exec(readFileSync('/proc/self/status', 'utf8')) ?? []
  return ((BigInt(`0x${digits}`) >> MOUNT_CAPABILITY) & 1n) === 1n
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK)
    return true
  } catch {
    return false
  }
}
