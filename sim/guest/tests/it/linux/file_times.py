"""Prints the timestamps that each file operation updates: access, modification, change."""
import ctypes, os, shutil, stat, subprocess, tempfile, time

os.chdir(tempfile.mkdtemp())
libc = ctypes.CDLL(None)
NOW, OMIT = (1 << 30) - 1, (1 << 30) - 2

def times(path):
    it = os.lstat(path)
    return it.st_atime_ns, it.st_mtime_ns, it.st_ctime_ns

def check(name, action, *paths):
    time.sleep(0.05)
    start = time.time_ns() - 20_000_000
    action()
    end = time.time_ns()
    time.sleep(0.05)
    updated = lambda path: ''.join(k for k, t in zip('amc', times(path)) if start <= t <= end)
    print(name, *(f'{path}:{updated(path)}' for path in paths))

def utimensat(path, *values, flags=0):
    assert libc.utimensat(-100, path, (ctypes.c_long * 4)(*values), flags) == 0

with open('source', 'w') as file:
    file.write('data')
source = os.open('source', os.O_RDONLY)
check('mkdir', lambda: os.mkdir('d'), '.', 'd')
check('create', lambda: open('d/f', 'w').close(), '.', 'd', 'd/f')
check('open', lambda: open('d/f', 'a').close(), 'd', 'd/f')
fd = os.open('d/f', os.O_RDWR)
os.close(os.open('d/f', os.O_WRONLY))
for _ in range(50):
    os.stat('.')
for name, action in {
    'write': lambda: os.write(fd, b'x'),
    'empty write': lambda: os.write(fd, b''),
    'pwrite': lambda: os.pwrite(fd, b'y', 0),
    'sendfile': lambda: os.sendfile(fd, source, 0, 4),
    'copy_file_range': lambda: os.copy_file_range(source, fd, 4, 0),
    'ftruncate': lambda: os.ftruncate(fd, 1),
    'truncate': lambda: os.truncate('d/f', 2),
    'fallocate': lambda: os.posix_fallocate(fd, 0, 9999),
    'O_TRUNC': lambda: open('d/f', 'w').close(),
    'chmod': lambda: os.chmod('d/f', 0o600),
    'lchmod': lambda: libc.fchmodat(-100, b'd/f', 0o640, 0x100),
    'chown': lambda: os.chown('d/f', os.getuid(), -1),
    'utime': lambda: os.utime('d/f'),
    'omit both': lambda: utimensat(b'd/f', 0, OMIT, 0, OMIT),
    'omit access': lambda: utimensat(b'd/f', 0, OMIT, 0, NOW),
    'failed mkdir': lambda: libc.mkdir(b'd/f', 0o777),
    'link': lambda: os.link('d/f', 'd/g'),
    'unlink': lambda: os.unlink('d/g'),
}.items():
    check(name, action, 'd', 'd/f')
check('symlink', lambda: os.symlink(os.path.abspath('d/f'), 'l'), '.', 'l', 'd/f')
check('chmod of a symlink', lambda: os.chmod('l', 0o644), 'd/f')
check('lutimes', lambda: os.utime('l', follow_symlinks=False), 'l', 'd/f')
check('rename', lambda: os.rename('d/f', 'f'), '.', 'd', 'f')
check('write after rename', lambda: os.write(fd, b'x'), '.', 'f')
check('rmdir', lambda: os.rmdir('d'), '.')

for seconds in -5, 1_000_000_000, 4_000_000_000:
    os.write(fd, b'x')
    utimensat(b'f', seconds, 1, seconds, 2)
    utimensat(b'f', 0, OMIT, seconds, 3)
    print('explicit', *times('f')[:2])
subprocess.run('cp -p f copy; tar cf t copy; rm copy; tar xf t 2>/dev/null; stat -c %Y copy; '
               'touch -d "1 hour ago" f; find f source -mmin +30', shell=True)
born = lambda path: float(subprocess.check_output(['stat', '-c', '%.9W', path]))
print('birth', born('source') < born('f') < born('t') <= time.time())

for directory in '.', '/usr/lib', '/etc':
    entries = [it for it in os.scandir(directory) if it.is_file(follow_symlinks=False)]
    print('inodes', all(it.inode() == os.lstat(it).st_ino for it in entries if it.name < 'h'))
for path in '/dev/random', '/dev/urandom':
    for it in os.lstat(path), os.fstat(os.open(path, os.O_RDONLY)):
        print(path, stat.filemode(it.st_mode), os.major(it.st_rdev), os.minor(it.st_rdev))
shutil.rmtree(os.getcwd())
