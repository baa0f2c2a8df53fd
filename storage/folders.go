package storage

import "errors"

// Move durably renames a file or a folder in the file system of o, and creates the folder that is to hold it.
func Move(o Options, from, to string) error {
	fs := o.withDefaults().FS
	if err := makeDir(fs, fs.PathDir(to)); err != nil {
		return err
	}
	if err := fs.Rename(from, to); err != nil {
		return err
	}
	return errors.Join(syncDir(fs, fs.PathDir(to)), syncDir(fs, fs.PathDir(from)))
}

// List returns the names in a folder of the file system of o.
func List(o Options, dir string) ([]string, error) { return o.withDefaults().FS.List(dir) }

// StoreBytes returns the size of the files of the closed store in dir.
func StoreBytes(o Options, dir string) (bytes uint64, err error) {
	fs := o.withDefaults().FS
	names, err := fs.List(dir)
	for _, name := range names {
		info, err := fs.Stat(fs.PathJoin(dir, name))
		if err != nil {
			return 0, err
		}
		bytes += uint64(info.Size())
	}
	return bytes, err
}
