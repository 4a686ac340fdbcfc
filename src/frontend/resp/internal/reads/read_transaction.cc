#include "frontend/resp/internal/reads/read_transaction.h"

#include <memory>
#include <optional>
#include <utility>

#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"
#include "kv/data/read_only_command.h"
#include "kv/shard/collector.h"

namespace kvstore::resp {

async::Task<void> read_transaction(Hub* hub, Slot* slot) {
    const Transaction& transaction = *slot->transaction;
    const std::shared_ptr<env::ClientAccount> account = slot->session->account();
    env::ReadLoan loan(account.get());
    kv::CallContext context = slot->session->reads();
    context.consistency = kv::Consistency::kLinearizable;
    context.loan = &loan;
    context.trace = slot->trace;
    auto reading =
        hub->access().get_keys_of(std::move(context),
                                  transaction.keyspace(),
                                  &transaction.command(),
                                  kv::read_only_bytes_max(hub->options().command_bytes_max));
    Result<kv::Records> records = co_await std::move(reading);
    if (slot->session == nullptr) {
        slot->finish();  // the client has disconnected or already has an error reply
        co_return;
    }
    if (kv::is_outage(records.status()) || records.status().code() == Code::kPermissionDenied) {
        slot->on_failed(records.status());
        co_return;
    }
    // The read may have gone on in a new keyspace of that name, where watched revisions mean nothing.
    std::optional<kv::CommandOutcome> outcome;
    if (records.ok() && !transaction.keyspace()->is_dropped()) {
        outcome = kv::evaluate_read_only(transaction.command(), *std::move(records));
    }
    if (outcome) {
        kv::tell_outcome(*outcome, *slot);
    } else {
        slot->session->pipeline().submit_transaction(*slot);
    }
}

}  // namespace kvstore::resp
