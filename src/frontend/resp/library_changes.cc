#include "frontend/resp/library_changes.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/transaction.h"
#include "rdb/payload_reader.h"

namespace kvstore::resp {
namespace {

constexpr std::size_t kQuotedOptionBytesMax = 128;

Status too_many_function_options(Arguments arguments) {
    return {Code::kInvalidArgument,
            "unknown subcommand or wrong number of arguments for '" + Bytes(arguments[1]) +
                "'. Try FUNCTION HELP."};
}

// What happens to the libraries that exist when others are added.
enum class ExistingLibraries : std::uint8_t { kKept, kReplaced, kFlushed };

struct LibraryChange {
    Hub& hub;
    Arguments arguments;
    ReplyWriter reply;
    kv::FunctionLibraries* preview = nullptr;  // if set, only this copy changes
};

async::Task<Status> apply_edit(LibraryChange* change, kv::FunctionsEdit edit) {
    if (change->preview == nullptr) {
        co_return co_await change->hub.functions().change(std::move(edit));
    }
    kv::FunctionLibraries edited = *change->preview;
    KVSTORE_CO_TRY_OK(edit(edited));
    *change->preview = std::move(edited);
    co_return Status();
}

// Adds all of the libraries or none. Returns: their names.
async::Task<Result<std::vector<std::string>>> add_libraries(LibraryChange* change,
                                                            std::vector<Bytes> codes,
                                                            ExistingLibraries existing) {
    kv::FunctionLibraries added;
    std::vector<std::string> names;
    for (Bytes& code : codes) {
        KVSTORE_CO_TRY(kv::FunctionLibrary library,
                       co_await change->hub.scripts().compile_library(std::move(code)));
        names.push_back(library.name);
        KVSTORE_CO_TRY_OK(added.add(std::move(library)));
    }
    kv::FunctionsEdit edit = [&added, existing](kv::FunctionLibraries& libraries) -> Status {
        if (existing == ExistingLibraries::kFlushed) {
            libraries = {};
        }
        for (const auto& [name, library] : added.by_name()) {
            if (existing == ExistingLibraries::kReplaced) {
                libraries.erase(name);
            }
        }
        for (const auto& [name, library] : added.by_name()) {
            KVSTORE_TRY_OK(libraries.add(library));
        }
        return {};
    };
    KVSTORE_CO_TRY_OK(co_await apply_edit(change, std::move(edit)));
    co_return names;
}

async::Task<Status> function_load(LibraryChange* change) {
    const Arguments options = change->arguments.subspan(2, change->arguments.size() - 3);
    for (const ByteView option : options) {
        if (!redis::equals_ignoring_case(option, "replace")) {
            co_return bad_function_option("Unknown option given: ", option);
        }
    }
    const auto existing = options.empty() ? ExistingLibraries::kKept : ExistingLibraries::kReplaced;
    std::vector<Bytes> codes{Bytes(change->arguments.back())};
    KVSTORE_CO_TRY(const auto names, co_await add_libraries(change, std::move(codes), existing));
    change->reply.bulk(names.front());
    co_return Status();
}

async::Task<Status> function_delete(LibraryChange* change) {
    kv::FunctionsEdit edit = [name = change->arguments[2]](kv::FunctionLibraries& libraries) {
        return libraries.erase(name) ? Status() : Status(Code::kNotFound, "Library not found");
    };
    KVSTORE_CO_TRY_OK(co_await apply_edit(change, std::move(edit)));
    change->reply.ok();
    co_return Status();
}

async::Task<Status> function_flush(LibraryChange* change) {
    const Arguments options = change->arguments.subspan(2);
    if (options.size() > 1) {
        co_return too_many_function_options(change->arguments);
    }
    if (!options.empty() && !redis::equals_ignoring_case(options[0], "sync") &&
        !redis::equals_ignoring_case(options[0], "async")) {
        co_return Status(Code::kInvalidArgument, "FUNCTION FLUSH only supports SYNC|ASYNC option");
    }
    std::vector<Bytes> none;
    const auto flushed =
        co_await add_libraries(change, std::move(none), ExistingLibraries::kFlushed);
    KVSTORE_CO_TRY_OK(flushed.status());
    change->reply.ok();
    co_return Status();
}

async::Task<Status> function_restore(LibraryChange* change) {
    const Arguments options = change->arguments.subspan(3);
    if (options.size() > 1) {
        co_return too_many_function_options(change->arguments);
    }
    auto existing = ExistingLibraries::kKept;
    if (const ByteView policy = options.empty() ? "append" : options[0];
        redis::equals_ignoring_case(policy, "replace")) {
        existing = ExistingLibraries::kReplaced;
    } else if (redis::equals_ignoring_case(policy, "flush")) {
        existing = ExistingLibraries::kFlushed;
    } else if (!redis::equals_ignoring_case(policy, "append")) {
        co_return Status(
            Code::kInvalidArgument,
            "Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.");
    }
    const ByteView payload = change->arguments[2];
    if (!rdb::has_valid_checksum(payload)) {
        co_return Status(Code::kInvalidArgument, "DUMP payload version or checksum are wrong");
    }
    Result<std::vector<Bytes>> codes =
        rdb::read_libraries(payload, kv::FunctionLibraries::kBytesMax);
    if (!codes.ok()) {
        // With its own code, a client would take it for a fault of the server.
        co_return Status(
            Code::kInvalidArgument,
            "the payload cannot be restored: " + std::string(codes.status().message()));
    }
    const auto restored = co_await add_libraries(change, *std::move(codes), existing);
    if (restored.status().code() == Code::kAlreadyExists) {
        // Unlike in FUNCTION LOAD, Redis does not quote the name here.
        std::string message(restored.status().message());
        std::erase(message, '\'');
        co_return Status(Code::kAlreadyExists, std::move(message));
    }
    KVSTORE_CO_TRY_OK(restored.status());
    change->reply.ok();
    co_return Status();
}

using LibraryChanger = async::Task<Status> (*)(LibraryChange* change);

// Null unless the command changes libraries.
LibraryChanger find_library_changer(Arguments arguments) {
    constexpr auto kChangers = std::to_array<std::pair<std::string_view, LibraryChanger>>({
        {"delete", function_delete},
        {"flush", function_flush},
        {"load", function_load},
        {"restore", function_restore},
    });
    for (const auto& [name, changer] : kChangers) {
        if (redis::equals_ignoring_case(arguments[0], "function") &&
            redis::equals_ignoring_case(arguments[1], name)) {
            return changer;
        }
    }
    return nullptr;
}

async::Task<Status> start_library_change(LibraryChange* change) {
    const LibraryChanger changer = find_library_changer(change->arguments);
    KVSTORE_ASSERT(changer != nullptr);
    return changer(change);
}

bool is_function_call(const TransactionStep& step) {
    return step.spec->name.starts_with("fcall");
}

}  // namespace

Status bad_function_option(std::string_view text, ByteView option) {
    return {Code::kInvalidArgument,
            std::string(text) + Bytes(option.substr(0, kQuotedOptionBytesMax))};
}

async::Task<Status> change_libraries(AwaitedCall* call) {
    LibraryChange change{.hub = call->hub, .arguments = call->arguments(), .reply = call->reply};
    co_return co_await start_library_change(&change);
}

bool calls_after_library_change(Transaction& transaction) {
    const auto& steps = transaction.steps();
    const auto change = std::ranges::find_if(steps, [](const TransactionStep& step) {
        return find_library_changer(step.arguments.views()) != nullptr;
    });
    return std::any_of(change, steps.end(), is_function_call);
}

async::Task<Status> check_function_calls(Hub* hub, Transaction* transaction) {
    if (!calls_after_library_change(*transaction)) {
        co_return Status();
    }
    KVSTORE_CO_TRY(const kv::FunctionsHandle stored, co_await hub->functions().load());
    kv::FunctionLibraries preview = *stored;
    for (const TransactionStep& step : transaction->steps()) {
        const Arguments arguments = step.arguments.views();
        if (find_library_changer(arguments) != nullptr) {
            Bytes reply;
            LibraryChange change{
                .hub = *hub,
                .arguments = arguments,
                .reply = ReplyWriter(reply, redis::Protocol::kResp2, /*errors=*/nullptr),
                .preview = &preview};
            // A command that fails changes nothing, and gets its error when it runs.
            [[maybe_unused]] const Status changed = co_await start_library_change(&change);
        } else if (is_function_call(step)) {
            const kv::FunctionLibrary* const used = stored->find_function(arguments[1]).first;
            const kv::FunctionLibrary* const meant = preview.find_function(arguments[1]).first;
            if (used != nullptr && (meant == nullptr || meant->digest != used->digest)) {
                co_return Status(Code::kInvalidArgument,
                                 "the transaction calls library '" + used->name +
                                     "' after changing it; nothing was done. Send the FUNCTION "
                                     "command before MULTI");
            }
        }
    }
    co_return Status();
}

}  // namespace kvstore::resp
