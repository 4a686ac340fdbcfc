#include "script/interpreter.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>

#include "base/assert.h"
#include "base/hash.h"
#include "base/text/ascii.h"
#include "crypto/digest.h"
#include "script/internal/compiler.h"
#include "script/internal/libraries.h"
#include "script/internal/replies.h"
#include "script/internal/sandbox.h"

namespace kvstore::script {
namespace {

// Garbage is left to the incremental collector while the state is no larger than three times its
// permanent size plus this.
constexpr std::size_t kIdleGarbageBytes = 1U << 20U;
constexpr std::size_t kCompileErrorBytesMax = 1024;

std::string_view name_of(const Invocation& invocation) {
    return invocation.function.empty() ? invocation.sha : invocation.function;
}

// Turns an error into the text of its reply, while the failed function is still on the stack.
int describe_error(lua_State* lua) {
    StringBuilder text(lua);
    if (lua_istable(lua, 1)) {
        push_field(lua, 1, "err");
        text.add(lua_isstring(lua, 2) != 0 ? until_zero(string_at(lua, 2)) : "ERR unknown error");
    } else {
        push_description(lua, 1);
        text.add("ERR ");
        text.add(until_zero(string_at(lua, 2)));
    }
    const Invocation* const invocation = Sandbox::of(lua).run().invocation;
    lua_Debug frame{};
    for (int level = 1; invocation != nullptr && lua_getstack(lua, level, &frame) != 0; ++level) {
        lua_getinfo(lua, "Sl", &frame);
        if (std::string_view(frame.what) != "C") {
            text.add(" script: ");
            text.add(name_of(*invocation));
            text.add(lua_pushfstring(lua, ", on %s:%d.", frame.source, frame.currentline));
            break;
        }
    }
    text.push();
    return 1;
}

// Pops the value of KEYS or ARGV. Both exist already, so this allocates nothing.
void set_run_variable(lua_State* lua, Slot name) {
    push_slot(lua, Slot::kGlobals);
    push_slot(lua, name);
    lua_pushvalue(lua, -3);
    lua_rawset(lua, -3);
    lua_pop(lua, 2);
}

void push_list(lua_State* lua, std::span<const ByteView> items) {
    lua_createtable(lua, static_cast<int>(items.size()), 0);
    int index = 0;
    for (const ByteView item : items) {
        Sandbox::of(lua).spend(lua, 1);
        push_string(lua, item);
        lua_rawseti(lua, -2, ++index);
    }
}

// Pops a read-only table of globals. The code of libraries sees these from now on.
void set_library_globals(lua_State* lua) {
    push_slot(lua, Slot::kLibraryEnvironment);
    lua_getmetatable(lua, -2);
    lua_setmetatable(lua, -2);
    lua_pop(lua, 2);
}

// Requires: the stack has the error handler and a library. Returns: as lua_pcall().
int run_top_level(lua_State* lua) {
    Sandbox& sandbox = Sandbox::of(lua);
    push_slot(lua, Slot::kLoadGlobals);
    set_library_globals(lua);
    sandbox.run().is_loading = true;
    const int status = sandbox.protected_call(lua, 0, 0, 1);
    sandbox.run().is_loading = false;
    return status;
}

// As run_top_level(), and then calls the function of the invocation.
int run_function(lua_State* lua) {
    Sandbox& sandbox = Sandbox::of(lua);
    sandbox.run().logger = nullptr;  // FUNCTION LOAD has logged these lines
    if (const int status = run_top_level(lua); status != 0) {
        return status;
    }
    sandbox.run().logger = sandbox.run().host;
    lua_pushvalue(lua, LUA_GLOBALSINDEX);
    set_library_globals(lua);
    push_slot(lua, Slot::kCallback);
    lua_getglobal(lua, "KEYS");
    lua_getglobal(lua, "ARGV");
    return sandbox.protected_call(lua, 2, 1, 1);
}

// Its argument points to the reference of a library. Raises the library's error.
int register_library(lua_State* lua) {
    const int reference = *static_cast<const int*>(lua_touserdata(lua, 1));
    lua_settop(lua, 0);
    push_slot(lua, Slot::kErrorHandler);
    lua_rawgeti(lua, LUA_REGISTRYINDEX, reference);
    if (run_top_level(lua) != 0) {
        raise_top(lua);
    }
    return 0;
}

// Its arguments are the error handler and the script. Only a stop leaves it by an error.
int run_script(lua_State* lua) {
    Sandbox& sandbox = Sandbox::of(lua);
    const Invocation& invocation = *sandbox.run().invocation;
    push_list(lua, invocation.keys);
    set_run_variable(lua, Slot::kKeysName);
    push_list(lua, invocation.arguments);
    set_run_variable(lua, Slot::kArgumentsName);
    const int status =
        invocation.function.empty() ? sandbox.protected_call(lua, 0, 1, 1) : run_function(lua);
    if (status == 0) {
        write_reply(lua);
        return 0;
    }
    if (status != LUA_ERRRUN) {
        push_string(lua, "ERR Error running script f_");
        push_string(lua, name_of(invocation));
        push_string(lua, ", error in error handling");
        lua_concat(lua, 3);
    }
    write_error_reply(lua, string_at(lua, -1));
    return 0;
}

struct Compilation {
    ByteView text;
    bool is_library = false;
    int reference = LUA_NOREF;  // of the function, in the registry
    std::size_t bytes = 0;
};

// Raises the compiler's error.
int compile_script(lua_State* lua) {
    Compilation& compilation = *static_cast<Compilation*>(lua_touserdata(lua, 1));
    Sandbox& sandbox = Sandbox::of(lua);
    const std::optional<std::size_t> bytes =
        compile(lua, compilation.text, compilation.is_library ? "@user_function" : "@user_script");
    if (!bytes) {
        raise_top(lua);
    }
    if (compilation.is_library) {
        push_slot(lua, Slot::kLibraryEnvironment);
        lua_setfenv(lua, -2);
    }
    // The text stands for the constants that Lua had already.
    compilation.bytes = *bytes + compilation.text.size();
    // A table that fails to grow loses entries.
    sandbox.defer_stop();
    compilation.reference = luaL_ref(lua, LUA_REGISTRYINDEX);
    sandbox.allow_stop(lua);
    return 0;
}

Status load_error(const std::string& context, End end, std::string message, bool is_library) {
    if (end == End::kStopped) {
        return {Code::kDeadlineExceeded,
                context + (is_library ? "FUNCTION LOAD timeout"
                                      : "it takes too long; simplify the script")};
    }
    if (end == End::kCollidingKeys) {
        message = "too many of its constants or table keys have the same hash";
    }
    std::ranges::replace_if(message, [](char byte) { return byte == '\r' || byte == '\n'; }, ' ');
    return {Code::kInvalidArgument,
            context + (end == End::kOutOfMemory ? "not enough memory" : message)};
}

template <typename Buffer>
void free_if_large(Buffer& buffer) {
    if (buffer.capacity() * sizeof(typename Buffer::value_type) > kKeptBufferBytesMax) {
        Buffer().swap(buffer);
    }
}

}  // namespace

class Interpreter::State {
public:
    explicit State(std::size_t memory_bytes_max)
        : sandbox_(memory_bytes_max), lua_(sandbox_.main_thread()) {
        open_libraries(lua_);
        lua_pushcfunction(lua_, &run_script);
        pop_into_slot(lua_, Slot::kRunFunction);
        lua_pushcfunction(lua_, &describe_error);
        pop_into_slot(lua_, Slot::kErrorHandler);
        KVSTORE_ASSERT(lua_gettop(lua_) == 0);
        library_bytes_ = sandbox_.bytes();
    }

    Result<Flags> load(std::string_view sha, ByteView text, Watchdog* watchdog) {
        if (const auto found = scripts_.find(sha); found != scripts_.end()) {
            found->second.last_use = ++uses_;
            return found->second.flags;
        }
        KVSTORE_TRY(const Flags flags, take_shebang(text));
        KVSTORE_TRY_OK(add(sha, flags, {.text = text}, watchdog));
        return flags;
    }

    // Returns: the library's name.
    Result<std::string> load_library(std::string_view id, ByteView text, Watchdog* watchdog) {
        KVSTORE_TRY(std::string name, take_library_name(text));
        if (!scripts_.contains(id)) {
            KVSTORE_TRY_OK(add(id, {}, {.text = text, .is_library = true}, watchdog));
        }
        return name;
    }

    Result<Library> describe_library(ByteView text, LoadHost& host) {
        constexpr std::string_view kUnusedId;
        KVSTORE_TRY(std::string name, load_library(kUnusedId, text, &host));
        const auto script = scripts_.find(kUnusedId);
        Registered registered;
        begin_run(host, text.size()).registered = &registered;
        std::optional<std::string> error =
            call_or_describe(&register_library, &script->second.reference);
        drop(script);
        if (const End end = finish(); error) {
            return load_error(
                "Error registering functions: ", end, *std::move(error), /*is_library=*/true);
        }
        if (registered.by_lower_name.empty()) {
            return Status(Code::kInvalidArgument, "No functions registered");
        }
        Library library{.name = std::move(name)};
        for (auto& [lower_name, function] : registered.by_lower_name) {
            library.functions.push_back(std::move(function));
        }
        return library;
    }

    [[nodiscard]] const Flags* find(std::string_view sha) const {
        const auto found = scripts_.find(sha);
        return found == scripts_.end() ? nullptr : &found->second.flags;
    }

    [[nodiscard]] std::size_t memory_bytes() const { return sandbox_.bytes(); }

    void flush() {
        sandbox_.begin(/*watchdog=*/nullptr, 0);
        while (!scripts_.empty()) {
            drop(scripts_.begin());
        }
        finish();
    }

    End run(const Invocation& invocation, Host& host, Bytes& reply) {
        const auto found = scripts_.find(invocation.sha);
        KVSTORE_ASSERT(found != scripts_.end());
        Script& script = found->second;
        KVSTORE_ASSERT(script.is_library != invocation.function.empty());
        const std::size_t reply_size = reply.size();
        Run& run = begin_run(host, script.text_size);
        script.last_use = uses_;
        run.invocation = &invocation;
        run.host = &host;
        run.reply = &reply;
        run.protocol = 2;
        run.random_state = mix64(invocation.random_seed);

        push_slot(lua_, Slot::kRunFunction);
        push_slot(lua_, Slot::kErrorHandler);
        lua_rawgeti(lua_, LUA_REGISTRYINDEX, script.reference);
        const int status = lua_pcall(lua_, 2, 0, 0);

        if (script.is_library) {
            lua_pushboolean(lua_, 0);
            pop_into_slot(lua_, Slot::kCallback);
        }
        free_if_large(run.call_arguments);
        free_if_large(run.call_numbers);
        free_if_large(run.call_reply);
        End end = finish();
        // Lua refuses tables of more than 2^26 entries with an ordinary error.
        end = end == End::kReplied && status != 0 ? End::kOutOfMemory : end;
        if (end != End::kReplied) {
            reply.resize(reply_size);
        }
        return end;
    }

private:
    struct Script {
        Flags flags;
        bool is_library = false;
        int reference = LUA_NOREF;
        std::size_t text_size = 0;
        std::size_t bytes = 0;  // an upper estimate
        std::uint64_t last_use = 0;
    };
    struct HashSha {
        using is_transparent = void;
        std::size_t operator()(std::string_view sha) const { return hash64(sha.substr(0, 16)); }
    };
    using Scripts = std::unordered_map<std::string, Script, HashSha, std::equal_to<>>;

    // Returns: the error that `function` raises.
    std::optional<std::string> call_or_describe(lua_CFunction function, void* argument) {
        if (lua_cpcall(lua_, function, argument) == 0) {
            return std::nullopt;
        }
        return std::string(until_zero(string_at(lua_, -1).substr(0, kCompileErrorBytesMax)));
    }

    Status add(std::string_view sha, Flags flags, Compilation compilation, Watchdog* watchdog) {
        sandbox_.begin(watchdog, 0);
        std::optional<std::string> error = call_or_describe(&compile_script, &compilation);
        if (compilation.reference == LUA_NOREF) {
            return load_error(compilation.is_library ? "Error compiling function: "
                                                     : "Error compiling script (new function): ",
                              finish(),
                              std::move(error).value_or(""),
                              compilation.is_library);
        }
        make_room(compilation.bytes);
        scripts_.emplace(sha,
                         Script{flags,
                                compilation.is_library,
                                compilation.reference,
                                compilation.text.size(),
                                compilation.bytes,
                                ++uses_});
        script_bytes_ += compilation.bytes;
        finish();
        return {};
    }

    Run& begin_run(LoadHost& host, std::size_t text_size) {
        sandbox_.begin(&host, text_size);
        Run& run = sandbox_.run();
        run.number = ++uses_;
        run.invocation = nullptr;
        run.logger = &host;
        run.is_loading = false;
        run.registered = nullptr;
        run.numbered_objects = 0;
        return run;
    }

    void drop(Scripts::iterator script) {
        luaL_unref(lua_, LUA_REGISTRYINDEX, script->second.reference);
        script_bytes_ -= script->second.bytes;
        scripts_.erase(script);
    }

    void make_room(std::size_t bytes) {
        while (!scripts_.empty() &&
               (scripts_.size() >= kLoadedScriptsMax || script_bytes_ + bytes > kLoadedBytesMax)) {
            drop(std::ranges::min_element(
                scripts_, {}, [](const auto& entry) { return entry.second.last_use; }));
        }
    }

    End finish() {
        lua_settop(lua_, 0);
        if (sandbox_.bytes() > 3 * (library_bytes_ + script_bytes_) + kIdleGarbageBytes) {
            for (const Slot name : {Slot::kKeysName, Slot::kArgumentsName}) {
                lua_pushboolean(lua_, 0);
                set_run_variable(lua_, name);
            }
            lua_pushboolean(lua_, 0);
            pop_into_slot(lua_, Slot::kObjectNumbers);
            sandbox_.release_garbage();
        }
        return sandbox_.finish();
    }

    Sandbox sandbox_;
    lua_State* lua_;
    Scripts scripts_;
    std::size_t library_bytes_ = 0;
    std::size_t script_bytes_ = 0;
    std::uint64_t uses_ = 0;
};

std::string sha1_hex(ByteView text) {
    return hex_text(crypto::sha1(text));
}

Interpreter::Interpreter(std::size_t memory_bytes_max)
    : state_(std::make_unique<State>(memory_bytes_max)) {}

Interpreter::~Interpreter() = default;

Result<Flags> Interpreter::load(std::string_view sha, ByteView text, Watchdog* watchdog) {
    return state_->load(sha, text, watchdog);
}

Status Interpreter::load_library(std::string_view id, ByteView text, Watchdog* watchdog) {
    KVSTORE_ASSERT(!id.empty());
    return state_->load_library(id, text, watchdog).status();
}

Result<Library> Interpreter::describe_library(ByteView text, LoadHost& host) {
    return state_->describe_library(text, host);
}

const Flags* Interpreter::find(std::string_view sha) const {
    return state_->find(sha);
}

void Interpreter::flush() {
    state_->flush();
}

std::size_t Interpreter::memory_bytes() const {
    return state_->memory_bytes();
}

End Interpreter::run(const Invocation& invocation, Host& host, Bytes& reply) {
    return state_->run(invocation, host, reply);
}

}  // namespace kvstore::script
