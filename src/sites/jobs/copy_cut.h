// CopyCut: finds the journal position that the snapshots of a full copy correspond to.
//
// It runs at the node that serves the follower. An error fails the copy, and the follower retries.
// Callbacks may be called at any time, but not after the destructor, which resumes what was paused.
#pragma once

#include <functional>
#include <span>

#include "base/result.h"
#include "server/exec/exports/cut_note.h"

namespace quoris::server {

class CopyCut {
 public:
  virtual ~CopyCut() = default;

  // Called once before the snapshots begin, to pause and drain writes if that is needed.
  virtual void prepare(std::function<void(Status)> done) = 0;

  // Called once when all snapshots have begun. `notes` is indexed by partition, and stays valid.
  virtual void finish(std::span<const CutNote> notes,
                      std::function<void(Result<CopyPoint>)> done) = 0;
};

}  // namespace quoris::server
