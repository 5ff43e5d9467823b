// The callback of a journal request whose sender may be destroyed before the answer arrives.
#pragma once

#include "base/weak_self.h"
#include "sites/journal/journal_client.h"

namespace quoris::server {

template <class Owner>
[[nodiscard]] JournalClient::Done journal_callback(const WeakSelf<Owner>& self,
                                                   void (Owner::*method)(const JournalAnswer&)) {
  return [ref = self.ref(), method](const JournalAnswer& answer) {
    if (Owner* const owner = ref.get()) (owner->*method)(answer);
  };
}

}  // namespace quoris::server
