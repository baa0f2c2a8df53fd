package state

// aborted is the panic value with which Abort unwinds.
type aborted struct{ cause error }

// Abort ends the work on a batch because of err, such as a failed read. It unwinds to the nearest deferred CatchAbort, whose
// caller must discard the batch.
func Abort(err error) { panic(aborted{err}) }

// CatchAbort stores the cause of an Abort in *err, and lets any other panic pass. Whoever creates a Batch must defer it.
func CatchAbort(err *error) {
	switch p := recover().(type) {
	case nil:
	case aborted:
		*err = p.cause
	default:
		panic(p)
	}
}

// failRead returns err, but aborts in the view of a Batch: the rules that steps share with the services may take an error for a refusal.
func (v *View) failRead(err error) error {
	if v.inBatch {
		Abort(err)
	}
	return v.db.watch.note(err)
}

func abortOn(err error) {
	if err != nil {
		Abort(err)
	}
}

// must returns the result of a read, or aborts the batch.
func must[T any](result T, err error) T {
	abortOn(err)
	return result
}
